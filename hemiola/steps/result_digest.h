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
  // Of a gradient: a few numbers that are as far apart as the gradients. It is empty after an
  // overflow under a loss scaler, which rounding can cause, and which therefore shows nothing.
  std::vector<double> sketch = {};
  std::vector<double> norms = {};   // of a model's tensors
  std::vector<double> sample = {};  // of its weights; see ExactModel::Weights
  uint64_t rounding = 0;            // a hash of the processor and of ExactModel::rounding
  uint64_t last_good_step = 0;      // the steps that were done at its last check of this kind
  double least_norm = 0;     // of a gradient: distances are relative to this if it is smaller
  bool is_newcomer = false;  // it has joined the job, and none of its work has counted yet

  bool is_finite() const;
  auto fields() {
    return std::tie(hash, sketch, norms, sample, rounding, last_good_step, least_norm, is_newcomer);
  }
};

// Both are relative to the larger result. Between norms it is the largest of those of finite
// entries, and absolute below 1. It is infinite if only one of the results is finite.
double distance(std::span<const double> norms, std::span<const double> other_norms);
double distance(const ResultDigest& a, const ResultDigest& b);

// Another order of the sums moves a bfloat16 gradient by about a tenth, and a loss that is scaled
// by 1.5 moves it by a third. No precision gets a lower limit, because a smaller error is lost in
// the differences between micro-batches.
inline constexpr double kHarmfulDistance = 0.25;
// Models that have drifted so far are repaired at any cost, before they can get far apart.
inline constexpr double kLargestDrift = 0.03;
static_assert(kLargestDrift < kHarmfulDistance);

// Of two models. Their samples count only here, because some optimizers magnify rounding.
bool differ_only_by_drift(const ResultDigest& a, const ResultDigest& b);

inline bool are_far_apart(const ResultDigest& a, const ResultDigest& b) {
  return distance(a, b) > kHarmfulDistance;
}

// The part of a program's state that no fault is blamed for: settings such as the learning rate,
// and buffers (ExactModel::hash and Weights::norms_of_buffers).
struct RestOfState {
  uint64_t hash = 0;
  std::vector<double> norms = {};

  bool is_like(const RestOfState& other) const {
    return hash == other.hash && distance(norms, other.norms) <= kLargestDrift;
  }
};

// Kind::audit_answer, node -> leader.
struct AuditAnswer {
  ResultDigest digest;
  std::vector<Exponent> largest;  // as in MicroBatchReport
  bool expects_overflow = false;  // see ExactModel
  Duration spent = {};

  auto fields() { return std::tie(digest, largest, expects_overflow, spent); }
};

// The error of a gradient does not shrink with it as the model converges. So it is measured against
// at least a sixteenth of the run's first gradient, whose largest exponent was `first`.
void set_least_norm(AuditAnswer& answer, Exponent first, std::span<const SummedTensor> tensors);
Exponent largest_of_gradient(std::span<const Exponent> largest,
                             std::span<const SummedTensor> tensors);

// Fills in the hash, `largest` and the sketch, which is a count sketch (Charikar et al., 2002) of
// the averaged tensors and the rows.
AuditAnswer answer_for(const Contribution& contribution, std::span<const SummedTensor> tensors,
                       std::span<const RowGradient> rows = {});

}  // namespace hemiola::steps
