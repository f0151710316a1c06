// The protocol of *exact steps* on one node. These are synchronous data-parallel training steps
// whose result does not depend on the number of nodes or on failures
// (include/hemiola/exact_steps.h). The batch of a step is divided into micro-batches, whose
// gradients are summed.
//
// In synchronous training every node must apply the same gradient. Here that gradient must also be
// the same whichever nodes have computed it, and a failure must neither lose a micro-batch nor
// count one twice. A step therefore goes as follows:
//
//   1. Each node's *program*, which is the user's training loop, announces that it has *arrived* at
//      the step, that is, is ready to begin it (meeting.h). The leader, the node that coordinates
//      the job, assigns it micro-batches (scheduler.h).
//   2. A slow node's micro-batch may also be given to a second node, but a gradient cannot be
//      removed from a sum. So a node *claims* a micro-batch, by asking the leader for permission,
//      before it adds the gradient to its own sum, the *accumulator* (accumulator.h). If claims
//      would overload the leader (with many nodes or short micro-batches), it gives that permission
//      for several micro-batches in advance, as a *lease* (lease.h).
//   3. When all micro-batches are added, the leader checks that the gradients fit the ranges of the
//      fixed-point numbers in which they are summed (fixed_point.h). The nodes then add up their
//      sums (chunked_sum.h).
//   4. Each node tells the leader that it has the whole result. When all have, the leader *opens*
//      (begins) the next step, which *commits* this one, that is, makes it final. Only then do the
//      programs see the result.
//
// Points 3 and 4 need nothing from the programs, so a node whose program is still busy with a
// micro-batch that another node has finished first delays nobody.
//
// The class also serves *local steps*, in which each node trains its own copy of the model and no
// gradients are summed. They use none of the four points above: the programs announce their arrival
// only at collective operations, such as barriers. Instead the leader sends a *plan* for each local
// step, with each node's *share* of the step's micro-batches (local_planner.h).
//
// A state machine lives for one *generation*, the time between two changes of the set of nodes (the
// members), and starts from what the previous generation's state machine has left in NodeSteps, the
// part of this protocol's state that outlives a generation. coordinator.h explains how the leader
// then finds out which step is open and which micro-batches are already in accumulators.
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
  // `steps` must outlive this object. `members` are the ids of the nodes, and `self` is this node's
  // rank, its index in `members`. `cluster` has callbacks into the state machine that manages the
  // members. The node has one worker thread, which runs the program.
  StepStateMachine(NodeSteps& steps, NodeId self, const std::vector<NodeId>& members,
                   ClusterLink cluster);

  void on(Event& event, Instant now, Outbox& out) override;

 private:
  // Tells the leader this node's state at the start of the generation, such as its open step and
  // the micro-batches in its accumulator.
  void send_status(Outbox& out);
  void on_message(const Envelope& message, Instant now, Outbox& out);
  void on_open_step(OpenStep open);
  void on_begin_sum(StepOutcome outcome, Outbox& out);
  void on_assignment(Assignment assignment);
  void on_lease_revoked(Outbox& out);
  void send_reports(Outbox& out);  // sends unreported_ to the leader
  void on_plan(const LocalStepPlan& plan);
  // Once another node's model and optimiser have arrived, stores them for the program and tells the
  // leader.
  void keep_received_state(Outbox& out);

  // Each of these takes the program's call (its blocking request to this state machine) as far as
  // is possible now, and returns whether it is complete.
  bool serve(StepCall& call, Outbox& out);
  bool serve_arrival(Arrive& call, Outbox& out);
  bool serve_state(GiveState& call, Outbox& out);  // sends the model and optimiser to other nodes
  bool serve_claim(ClaimMicroBatch& call, Outbox& out);
  bool serve_share(TakeShare& call, Outbox& out);

  NodeSteps& steps_;
  const NodeId self_;
  Streams streams_;                         // reliable, ordered delivery to the other nodes
  std::optional<Coordinator> coordinator_;  // on the leader
  ChunkedSum sum_;                          // adds up the accumulators of all nodes
  StepOutcome outcome_of_sum_;              // the summed step's totals, such as its example count
  // These three transfer the program's state (its model and optimiser) to a node that lacks it.
  StateReceiver receiver_;
  std::optional<Snapshot> received_;
  std::optional<StateSender> sender_;

  StepCall* call_ = nullptr;          // the call in which the program waits, if any
  bool has_arrived_ = false;          // the arrival was sent, and the program has not proceeded yet
  bool has_claimed_ = false;          // a claim was sent, and the program has no answer yet
  bool has_requested_share_ = false;  // the share of a local step was requested and has not come
  // The micro-batches that were added under a lease. They are reported to the leader together.
  MicroBatchesAdded unreported_;

  // What the leader has sent, which is kept until the program takes it.
  bool knows_open_step_ = false;            // no call is served until this is set
  bool may_proceed_ = false;                // the program may continue after its arrival
  std::optional<SendState> state_request_;  // to which nodes the program's state must be sent
  std::optional<Assignment> assignment_;    // the micro-batch to compute next
  // The unfinished micro-batches of the latest assignment. All but the last are leased. The last
  // one, which may be the only one, must be claimed.
  Lease lease_;
  std::optional<Claim> claim_answer_;
  std::optional<StepsFailed> failure_;  // why the job cannot continue
};

}  // namespace hemiola::steps
