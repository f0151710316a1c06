// The part of the exact steps protocol (synchronous training whose result does not depend on the
// number of nodes; see state_machine.h) that runs on the *leader*, the node that coordinates the
// job. It assigns micro-batches to the nodes, tells the nodes when to all-reduce their gradients,
// and *commits* the step, that is, declares it final, when all nodes have the summed gradients. It
// handles no tensors.
//
// A coordinator lives until the set of nodes changes, and the next one rebuilds its state from the
// nodes. It begins by collecting from every node a *status*, which says which step the node is in
// and which micro-batches it has added there. If any node has committed a step, then all nodes have
// the summed gradients of that step, so the others commit it too. Each node accumulates the
// gradients of its micro-batches in a local sum. The micro-batches that the surviving nodes have
// added to these sums in the current ("open") step stay valid, and only the rest is assigned again.
//
// A job may instead take *local steps*, in which each node trains its own copy of the model. These
// have no all-reduce and no commit, so the coordinator only passes their messages to a
// LocalPlanner, which divides their micro-batches among the nodes.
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
  // After a call with true, nodes that ask to leave have to wait until a call with false. That is
  // needed while new nodes have not received the model yet, because a leaving node might be the
  // last one that has it.
  std::function<void(bool)> defer_departures = [](bool) {};
};

class Coordinator {
 public:
  // `options` says which tensors are summed and with what precision, and must outlive this. `names`
  // holds, by rank (position among the current nodes), the node numbers to print in errors and
  // logs.
  Coordinator(const Options& options, std::vector<NodeId> names, ClusterLink cluster);

  // Takes the messages that messages.h describes as "node -> leader". `out` collects the messages
  // to send and the timers to set.
  void on_message(const Envelope& message, Instant now, Outbox& out);
  void on_timer(Instant now, Outbox& out);

 private:
  // Continues the training from the statuses of all nodes.
  void resume(Outbox& out);
  void resume_planning(Outbox& out);  // the same for local steps: creates `planner_`
  // Handles a node's report that its training code has reached a local step.
  void on_local_step(NodeId node, LocalStepBegun begun, Outbox& out);
  // An Arrival says that a node's training code has reached a step or a collective operation, such
  // as a barrier.
  void on_arrival(NodeId node, const Arrival& arrival, Outbox& out);
  // A Claim asks whether a node may add the gradient of a micro-batch to its local sum. It must
  // ask, because another node may have computed the same micro-batch.
  void on_claim(NodeId node, Claim claim, Instant now, Outbox& out);
  // A report describes a micro-batch that a node has added: its number of examples, values such as
  // its loss, and the exponent of the largest absolute value in each gradient tensor.
  void add_report(MicroBatchReport report);
  // Lets waiting nodes continue and assigns micro-batches. Calls begin_sum_or_repeat() once all
  // nodes are in the step and all its micro-batches are reported.
  void advance(Instant now, Outbox& out);
  void open_scheduler();                   // begins to assign the open step's micro-batches
  StepOutcome outcome_of_reports() const;  // combines the reports of the open step
  // Starts the all-reduce. If gradients are summed in fixed point and one did not fit the range
  // that was chosen for its tensor, it instead repeats the step with new ranges.
  void begin_sum_or_repeat(Outbox& out);
  void commit(Outbox& out);
  void send_to_all(Kind kind, const Bytes& body, Outbox& out) const;
  // Tells all nodes that the job cannot continue, and why.
  void fail(StepsFailed failure, Outbox& out);

  const Options& options_;
  const uint32_t nodes_;
  const ClusterLink cluster_;
  Meeting meeting_;  // tracks which nodes have reached the current step or collective operation
  MicroBatchScheduler scheduler_;
  std::optional<LocalPlanner> planner_;                  // set once all statuses have arrived
  std::vector<std::pair<NodeId, StepStatus>> statuses_;  // until all nodes have sent theirs
  bool has_failed_ = false;
  std::optional<Instant> timer_;  // when the earliest pending timer fires

  // The open step. `open_` has its number, how often it was repeated, and the range of values that
  // each tensor's fixed-point sum can represent.
  OpenStep open_;
  std::map<uint32_t, MicroBatchReport> reports_;  // by micro-batch
  std::optional<StepOutcome> outcome_;            // set during the all-reduce
  uint32_t nodes_with_result_ = 0;                // how many have finished the all-reduce
};

}  // namespace hemiola::steps
