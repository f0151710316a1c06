// The options of the exact steps protocol (state_machine.h): synchronous training in which the
// nodes sum the gradients of micro-batches, by default in fixed point. They are equal on all nodes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "hemiola/core/types.h"
#include "hemiola/exact_steps.h"

namespace hemiola::steps {

// Deliberate defects. Tests enable them as negative controls, to show that their checks work.
enum class Sabotage : uint8_t {
  none,
  accepts_duplicates,   // a micro-batch that was computed twice is added twice
  forgets_added,        // after the set of nodes changes, a node does not say what it has added
  commits_early,        // a step counts as complete as soon as one node has its result
  ignores_overflow,     // a step is not repeated if its values do not fit the fixed-point range
  forgets_plans,        // after the set of nodes changes, local steps are planned a second time
  keeps_revoked_lease,  // a node adds leased micro-batches although it has returned them
};

// How large messages and leases are. Tests change them, so that a small job behaves like a large
// one.
struct Tuning {
  size_t chunk_values = size_t{32} << 10;        // values in a message of the all-reduce
  size_t state_chunk_bytes = size_t{256} << 10;  // in a message that copies the model to a node
  uint32_t window = 32;                          // messages that may be unanswered
  // An assignment covers about this much computing time for each node of the job (scheduler.h). The
  // leader then makes one assignment in this time, however many nodes there are.
  Duration time_between_assignments = microseconds(300);
  Sabotage sabotage = Sabotage::none;
};

struct Options {
  std::vector<SummedTensor> tensors;
  SumPrecision precision = SumPrecision::fixed64;
  Tuning tuning = {};
};

}  // namespace hemiola::steps
