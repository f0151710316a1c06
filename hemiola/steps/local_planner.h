// Divides the micro-batches of local steps among nodes of unequal speed. It runs on the leader.
//
// As soon as any node begins step s, the planner decides the shares of step s + kLookAhead, so a
// node knows its work in time even if messages are slow. No speed is measured. The shares are
// equal, except that a node with a full backlog gets an empty one. What is left goes to the nodes
// that are at most one step behind the most advanced node.
//
// No program gets past a step before it is planned, so the planner also chooses the steps after
// which all programs pause to average their models, write a checkpoint or give their state to a new
// node.
//
// Invariants:
// - Each step is planned once, and its shares cover each micro-batch once. A new planner therefore
//   begins after the last step that any node knows to be planned. The shares of a failed node, and
//   any that were in a lost message, are not trained.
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

  using Plans = std::vector<std::pair<NodeId, LocalStepPlan>>;

  LocalPlanner(uint32_t nodes, LocalPlanning planning) : nodes_(nodes), planning_(planning) {}

  // A node without the model will start at a later step, so it gets no shares.
  void set_has_model(NodeId node, bool has_model) { nodes_[node.value].has_model = has_model; }
  // Returns the messages to send, in order.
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
