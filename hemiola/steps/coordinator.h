// The part of the exact steps protocol (synchronous training; see state_machine.h) that runs on the
// *leader*, the node that coordinates the job. It assigns micro-batches to the nodes, starts the
// sum of their gradients, and *commits* the step when all have that sum. It handles no tensors.
//
// A coordinator lives until the set of nodes changes, and knows nothing that the nodes could not
// tell its successor. It begins by asking every node how far it has come. If any has committed a
// step, then all have the summed gradients of that step, so the others commit it too. The
// micro-batches that the surviving nodes have added to their sums in the current ("open") step stay
// valid, and only the rest is assigned again.
//
// Local steps have no sum and no commit, so for them it only passes messages to a LocalPlanner.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/steps/local_planner.h"
#include "hemiola/steps/meeting.h"
#include "hemiola/steps/options.h"
#include "hemiola/steps/scheduler.h"

namespace hemiola::steps {

// The coordinator's callbacks into this node's cluster state machine, which manages the set of
// nodes.
struct ClusterLink {
  // Whether the job has been asked to stop.
  std::function<bool()> is_stopping = [] { return false; };
  // While this is set to true, nodes that ask to leave have to wait. That is needed while some
  // nodes lack the model, because a leaving node might be the last one that has it.
  std::function<void(bool)> defer_departures = [](bool) {};
};

class Coordinator {
 public:
  // `options` must outlive this. `names` holds, by rank, the numbers under which the nodes appear
  // in messages to the user.
  Coordinator(const Options& options, std::vector<NodeId> names, ClusterLink cluster);

  // Takes the messages that messages.h describes as "node -> leader".
  void on_message(const Envelope& message, Instant now, Outbox& out);
  void on_timer(Instant now, Outbox& out);

 private:
  void resume(Outbox& out);  // continues from the statuses of all nodes
  void resume_planning(Outbox& out);
  void on_local_step(NodeId node, LocalStepBegun begun, Outbox& out);
  // An Arrival says that a node's training code has reached a step or a collective operation.
  void on_arrival(NodeId node, const Arrival& arrival, Outbox& out);
  // A Claim asks whether a node may add a micro-batch, which another node may have computed too.
  void on_claim(NodeId node, Claim claim, Instant now, Outbox& out);
  void add_report(MicroBatchReport report);
  // Does everything that the messages so far allow.
  void advance(Instant now, Outbox& out);
  void open_scheduler();
  StepOutcome outcome_of_reports() const;
  // Starts the sum over the nodes, or repeats the step if a gradient has not fitted its fixed-point
  // range.
  void begin_sum_or_repeat(Outbox& out);
  void commit(Outbox& out);
  void send_to_all(Kind kind, const Bytes& body, Outbox& out) const;
  void fail(StepsFailed failure, Outbox& out);

  const Options& options_;
  const uint32_t nodes_;
  const ClusterLink cluster_;
  Meeting meeting_;  // tracks the nodes' Arrivals
  MicroBatchScheduler scheduler_;
  std::optional<LocalPlanner> planner_;                  // once all nodes have sent their status
  std::vector<std::pair<NodeId, StepStatus>> statuses_;  // until all nodes have sent theirs
  bool has_failed_ = false;
  std::optional<Instant> timer_;  // the earliest one that has not fired

  // The open step.
  OpenStep open_;
  std::map<uint32_t, MicroBatchReport> reports_;  // by micro-batch
  std::optional<StepOutcome> outcome_;            // set while the nodes add up their sums
  uint32_t nodes_with_result_ = 0;
};

}  // namespace hemiola::steps
