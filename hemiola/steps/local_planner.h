// Divides the micro-batches of local steps among nodes of unequal speed. It runs on the leader.
//
// When a node begins step s, the planner decides the shares of step s + kLookAhead, so a node knows
// its work in time even if messages are slow. Each micro-batch goes to the node that is expected to
// finish it first, so all nodes reach a pause at about the same time.
//
// A node that is not measured yet, or needs more than two of the job's steps for one micro-batch,
// gets single micro-batches for measuring (speed_estimate.h). That is not so if the scheme's rounds
// wait for it.
//
// No program gets past a step before it is planned, so the planner also chooses the steps after
// which all programs pause to average their models or give their state to a new node.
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

#include "hemiola/core/step_sample.h"
#include "hemiola/core/types.h"
#include "hemiola/steps/messages.h"
#include "hemiola/steps/options.h"
#include "hemiola/steps/speed_estimate.h"

namespace hemiola::steps {

class LocalPlanner {
 public:
  static constexpr uint64_t kLookAhead = 2;

  using Plans = std::vector<std::pair<NodeId, LocalStepPlan>>;

  LocalPlanner(uint32_t nodes, LocalPlanning planning, Rounds rounds = Rounds::need_nobody)
      : nodes_(nodes), planning_(planning), rounds_(rounds) {}

  // A node without the model will start at a later step, so it gets no shares.
  void set_has_model(NodeId node, bool has_model) { nodes_[node.value].has_model = has_model; }
  const SpeedEstimate& speed_of(NodeId node) const { return nodes_[node.value].speed; }
  double seconds_each(NodeId node) const { return speed_of(node).seconds(); }
  void set_speed(NodeId node, SpeedEstimate speed) { nodes_[node.value].speed = speed; }
  // The node has finished its share, and waits in a collective operation.
  void on_arrival(NodeId node) { nodes_[node.value].computing = 0; }
  // Returns the messages to send, in order: for each newly planned step, one for each node.
  Plans on_step_begun(NodeId node, const LocalStepBegun& begun, Instant now);

 private:
  struct Node {
    bool has_model = true;
    SpeedEstimate speed;
    uint32_t computing = 0;  // the size of the share that it began last
    Instant since;
    std::deque<std::pair<uint64_t, uint32_t>> backlog;  // its later shares: step and size
  };

  // Two of the job's steps, in seconds; 0 if no node is measured.
  double longest_micro_batch(uint32_t micro_batches) const;
  bool gets_work(const Node& node, double longest) const;
  static double seconds_left(const Node& node, Instant now);
  // The number of micro-batches for each node in the next step.
  std::vector<uint32_t> divide(uint32_t micro_batches, Instant now);
  void plan_next_step(uint32_t micro_batches, Instant now, Plans& plans);

  std::vector<Node> nodes_;
  LocalPlanning planning_;
  Rounds rounds_;
  // Before this step nodes are still being measured for the first time, so none is planned early.
  uint64_t first_measured_step_ = 0;
  uint64_t furthest_step_ = 0;    // that any node has begun
  bool pause_is_wanted_ = false;  // a node has asked for a pause, which is not planned yet
};

}  // namespace hemiola::steps
