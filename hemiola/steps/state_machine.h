// The protocol of exact steps (include/hemiola/exact_steps.h) on one node.
//
// In synchronous training every node must apply the same gradient. Here that gradient must also be
// the same whichever nodes have computed it, and a failure must neither lose a micro-batch nor
// count one twice. A step therefore goes as follows:
//
//   1. Each node's *program*, which is the user's training loop, arrives at the step (meeting.h),
//      and the leader, the node that coordinates the job, assigns it micro-batches (scheduler.h).
//   2. A micro-batch may be computed on two nodes, but a sum cannot be taken apart. So a node asks
//      the leader for permission (*claims* it) before it adds it to its own sum (accumulator.h).
//      In a large job, the leader gives that permission for several in advance (lease.h).
//   3. When all micro-batches are added, the leader checks that the values fit their fixed-point
//      ranges (fixed_point.h). The nodes then add up their sums (chunked_sum.h).
//   4. Each node tells the leader that it has the whole result. When all have, the leader opens the
//      next step, which commits this one. Only then do the programs see the result.
//
// Steps 3 and 4 need nothing from the programs, so a node whose program is still busy with a
// duplicated micro-batch delays nobody.
//
// Local steps use only the meetings of this protocol, and a plan of their own (local_planner.h).
//
// A state machine lives for one *generation*, the time between two changes of the set of nodes (the
// members), and starts from what its predecessor has left in NodeSteps, the node's lasting state of
// this protocol. coordinator.h explains how the leader finds out where the job is.
//
// Invariants:
// - Among the members, each micro-batch of the open step is in at most one accumulator.
// - If any node has committed a step, every member has its result.
// - No step is committed before all members have arrived at it, so a program is at most one step
//   behind the job.
#pragma once

#include <optional>
#include <vector>

#include "hemiola/core/streams.h"
#include "hemiola/steps/calls.h"
#include "hemiola/steps/chunked_sum.h"
#include "hemiola/steps/coordinator.h"
#include "hemiola/steps/lease.h"
#include "hemiola/steps/node_steps.h"

namespace hemiola::steps {

class StepStateMachine : public StateMachine {
 public:
  // `steps` must outlive this. `self` is this node's rank, and `members` are the NodeIds by rank.
  // `cluster` has callbacks into the state machine that manages the members. The node has one
  // worker.
  StepStateMachine(NodeSteps& steps, NodeId self, const std::vector<NodeId>& members,
                   ClusterLink cluster);

  void on(Event& event, Instant now, Outbox& out) override;

 private:
  void send_status(Outbox& out);
  void on_message(const Envelope& message, Instant now, Outbox& out);
  void on_open_step(OpenStep open);
  void on_begin_sum(StepOutcome outcome, Outbox& out);
  void on_assignment(Assignment assignment);
  void on_lease_revoked(Outbox& out);
  void send_reports(Outbox& out);
  void on_plan(const LocalStepPlan& plan);
  void keep_received_state(Outbox& out);

  // Each of these takes the program's call (its blocking request to this state machine) as far as
  // is possible now, and returns whether it is complete.
  bool serve(StepCall& call, Outbox& out);
  bool serve_arrival(Arrive& call, Outbox& out);
  bool serve_state(GiveState& call, Outbox& out);
  bool serve_claim(ClaimMicroBatch& call, Outbox& out);
  bool serve_share(TakeShare& call, Outbox& out);

  NodeSteps& steps_;
  const NodeId self_;
  Streams streams_;
  std::optional<Coordinator> coordinator_;  // on the leader
  ChunkedSum sum_;
  StepOutcome outcome_of_sum_;
  // These three transfer the program's state (its model and optimiser) to a node that lacks it.
  StateReceiver receiver_;
  std::optional<Snapshot> received_;
  std::optional<StateSender> sender_;

  StepCall* call_ = nullptr;      // in which the program waits
  bool has_arrived_ = false;      // the leader has been told, and the program has not proceeded yet
  bool has_claimed_ = false;      // the leader has been asked, and the program has no answer yet
  bool has_begun_ = false;        // the same for the share of a local step
  MicroBatchesAdded unreported_;  // those of a lease, which are reported together

  // From the leader, until the program takes them.
  bool knows_open_step_ = false;  // no call is served until this is set
  bool may_proceed_ = false;
  std::optional<SendState> state_order_;  // to which nodes the program's state must be sent
  std::optional<Assignment> assignment_;  // a single micro-batch
  Lease lease_;
  std::optional<Claim> claim_answer_;
  std::optional<StepsFailed> failure_;
};

}  // namespace hemiola::steps
