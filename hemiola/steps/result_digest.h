// What a node says about a result that other nodes have too: its model, or its gradient of an
// audited micro-batch.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "hemiola/core/wire.h"
#include "hemiola/exact_steps.h"
#include "hemiola/steps/fixed_point.h"
#include "hemiola/steps/rows/messages.h"

namespace hemiola::steps {

struct ResultDigest {
  uint64_t hash = 0;
  std::vector<double> sketch = {};  // a few numbers that are as far apart as the results are
  uint64_t rounding = 0;            // a hash of the processor and of ExactModel::rounding
  // The hash that it gave in its last check of this kind, or 0 if that shows nothing.
  uint64_t previous_hash = 0;
  uint64_t last_good_step = 0;  // the steps that were done at that check
  bool is_newcomer = false;     // it has joined the job, and none of its work has counted yet

  bool is_finite() const;
  void write(Writer& out) const;
  static ResultDigest read(Reader& in);
};

// Whether they differ by more than rounding explains, even in 16-bit arithmetic.
bool are_far_apart(const ResultDigest& a, const ResultDigest& b);
// Whether the nodes should get the same bits, and did so in their last check.
bool are_proven_alike(const ResultDigest& a, const ResultDigest& b);

// Kind::audit_answer, node -> leader.
struct AuditAnswer {
  ResultDigest digest;
  std::vector<Exponent> largest;  // as in MicroBatchReport
  bool expects_overflow = false;  // see ExactModel
  Duration spent = {};

  void write(Writer& out) const;
  static AuditAnswer read(Reader& in);
};

// Fills in the hash, `largest` and the sketch, which is a count sketch (Charikar et al., 2002) of
// the averaged tensors and the rows.
AuditAnswer answer_for(const Contribution& contribution, std::span<const SummedTensor> tensors,
                       std::span<const RowGradient> rows = {});

}  // namespace hemiola::steps
