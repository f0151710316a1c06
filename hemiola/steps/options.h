// The options of the protocol for *exact steps* (state_machine.h). They are equal on all nodes.
//
// Exact steps are synchronous training steps. The *leader*, the node that coordinates the job,
// assigns the micro-batches of a step to the nodes. Each node sums the gradients of its
// micro-batches, and an all-reduce adds up these sums. By default the sums are in fixed point, so
// that the result does not depend on who computed what. A node needs the leader's permission to add
// a micro-batch, because a slow node's micro-batch may also be given to a second node. A *lease* is
// that permission for several micro-batches at once.
//
// The protocol also serves *local steps*, in which each node trains its own copy of the model. The
// leader then only *plans* each step, that is, divides its micro-batches among the nodes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "hemiola/core/types.h"
#include "hemiola/exact_steps.h"

namespace hemiola::steps {

// Deliberate defects. Tests enable them to show that their checks detect such defects.
enum class Sabotage : uint8_t {
  none,
  accepts_duplicates,  // a micro-batch that was computed twice is added twice
  // After the set of nodes changes, a node does not tell the leader which micro-batches it has
  // already added.
  forgets_added,
  commits_early,        // a step counts as complete as soon as one node has the all-reduce's result
  ignores_overflow,     // a step is not repeated if its values do not fit the fixed-point range
  forgets_plans,        // after the set of nodes changes, local steps are planned a second time
  keeps_revoked_lease,  // a node adds leased micro-batches that the leader has taken back
};

// How large messages and leases are. Tests change these sizes, so that a small job behaves like a
// large one.
struct Tuning {
  size_t chunk_values = size_t{32} << 10;        // most values in an all-reduce message
  size_t state_chunk_bytes = size_t{256} << 10;  // in a message that copies the model to a node
  // How many messages of the all-reduce, or of a model transfer, may be in flight at once. A job
  // with many nodes may exceed this, so that there is at least one for each node.
  uint32_t window = 32;
  // The leader assigns micro-batches to some node at about this interval, however many nodes there
  // are. To achieve that, a lease has as many micro-batches as its node can compute in about this
  // time multiplied by the number of nodes (scheduler.h).
  Duration time_between_assignments = microseconds(300);
  Sabotage sabotage = Sabotage::none;
};

struct Options {
  std::vector<SummedTensor> tensors;               // what is summed, such as the gradients
  SumPrecision precision = SumPrecision::fixed64;  // fixed64 is 64-bit fixed point
  Tuning tuning = {};
};

}  // namespace hemiola::steps
