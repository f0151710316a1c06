// Divides the micro-batches of local steps among nodes of unequal speed. It runs on the leader, the
// node that coordinates the job.
//
// In a *local step* (include/hemiola/exact_steps.h) a node trains its own copy of the model on its
// *share*, a range of the step's micro-batches, and does not wait for the others. All nodes go
// through the same numbered steps, so they are at the same point of the training loop when they
// meet for a collective operation. A slow node keeps up by passing through some steps with an empty
// share, which takes no time.
//
// Each node reports when it begins a step. As soon as any node begins step s, the planner decides
// the shares of step s + kLookAhead, so a node knows its work in time even if messages are slow.
// The micro-batches are divided equally, except that a node gets none while it has kMaxBacklog
// shares that it has not begun. The micro-batches that it would have got, and the remainder of the
// division, go to the nodes that are at most one step behind the most advanced node. No speed is
// measured.
//
// The planner also chooses the steps after which the training programs of all nodes *pause* for a
// collective operation, in which they average their models, write a checkpoint, or give their model
// and optimiser state to a new node. It can do so because no program gets past a step before that
// step is planned.
//
// Invariants:
// - Each step is planned once, and its shares cover each micro-batch once. A planner that takes
//   over after a change of the set of nodes therefore begins after the last step that any node
//   knows to be planned. The shares of a failed node, and any that were in a lost message, are not
//   trained.
// - A pause is not planned until the one before it is over.
#pragma once

#include <cstdint>
#include <deque>
#include <utility>
#include <vector>

#include "hemiola/core/types.h"
#include "hemiola/steps/messages.h"

namespace hemiola::steps {

class LocalPlanner {
 public:
  static constexpr uint64_t kLookAhead = 2;
  // A node gets no share while it has this many shares that it has not begun.
  static constexpr size_t kMaxBacklog = kLookAhead + 2;

  // Messages, each of which tells a node its share of one step.
  using Plans = std::vector<std::pair<NodeId, LocalStepPlan>>;

  // `planning` holds the number of steps that any node knows to be planned already, and the number
  // of steps after which the latest planned pause takes place.
  LocalPlanner(uint32_t nodes, LocalPlanning planning) : nodes_(nodes), planning_(planning) {}

  // A new node that has not received the model yet will start at a later step, so it gets no
  // shares.
  void set_has_model(NodeId node, bool has_model) { nodes_[node.value].has_model = has_model; }
  // Takes a node's report that it has begun a step. Returns the messages to send, in order.
  Plans on_step_begun(NodeId node, const LocalStepBegun& begun);

 private:
  struct Node {
    bool has_model = true;
    uint64_t step = 0;             // the last one that it has begun
    std::deque<uint64_t> backlog;  // the later steps in which it has a share
  };

  // The number of micro-batches for each node in the next step.
  std::vector<uint32_t> divide(uint32_t micro_batches) const;
  void plan_next_step(uint32_t micro_batches, Plans& plans);

  std::vector<Node> nodes_;
  LocalPlanning planning_;
  bool pause_is_wanted_ = false;  // a node has asked for a pause, which is not planned yet
};

}  // namespace hemiola::steps
