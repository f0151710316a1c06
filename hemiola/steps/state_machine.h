// The protocol of exact steps on one node. The gradient must be the same whichever nodes compute
// it, and a failure must neither lose a micro-batch nor count one twice.
//
//   1. Each program announces its arrival at the step (arrival_barrier.h), and the leader assigns
//      it micro-batches (scheduler.h).
//   2. A slow node's micro-batch may also go to a second node, but a gradient cannot be removed
//      from a sum. So a node *claims* a micro-batch from the leader before adding it to its
//      accumulator, unless it has a lease (lease.h). Under a lease, a micro-batch is *enqueued* on
//      a device at once, and reported when the device has finished it.
//   3. When all are added, the leader waits for any audit (audit.h), has a NaN or an overflow
//      confirmed (second_opinions.h), and checks the fixed-point ranges (fixed_point.h). The nodes
//      then all-reduce their sums (chunked_sum.h).
//   4. When all nodes have the result, the leader *opens* the next step, which commits this one.
//      Only then do the programs see the result.
//
// A node may compute several consecutive micro-batches at once. They are then assigned, claimed and
// reported together. Audits take single ones, which every node can compute.
//
// Tables follow the same steps (rows/exchange.h).
//
// Points 3 and 4 need nothing from the programs, so one that is still busy with a duplicated
// micro-batch delays nobody. Local steps use none of the four: the leader only sends plans
// (local_planner.h), and programs announce their arrival only at collective operations.
//
// For the same reason a new node can be a *late member*. It takes part in every all-reduce from its
// admission on, and keeps the results. Meanwhile its program fetches a copy of the state as it was
// then, and applies them. It gets work once it has arrived at the open step, and has been audited.
//
// Invariants:
// - Among the members, each micro-batch of the open step is in at most one accumulator.
// - If any node has committed a step, every member has its result.
// - No step is committed before all members have arrived at it, except those that keep a copy of
//   its result. No collective operation takes place while a member is late.
#pragma once

#include <optional>
#include <vector>

#include "hemiola/core/streams.h"
#include "hemiola/steps/calls.h"
#include "hemiola/steps/chunked_sum.h"
#include "hemiola/steps/coordinator.h"
#include "hemiola/steps/lease.h"
#include "hemiola/steps/node_steps.h"
#include "hemiola/steps/rows/exchange.h"

namespace hemiola::steps {

class StepStateMachine : public StateMachine {
 public:
  // `steps` must outlive this. `self` is an index into `members`. The node has one worker.
  StepStateMachine(NodeSteps& steps, NodeId self, const std::vector<Member>& members,
                   ClusterLink cluster);

  void on(Event& event, Instant now, Outbox& out) override;
  // On the leader: see Coordinator::drain().
  Drain drain(std::span<const NodeId> nodes) {
    return coordinator_ ? coordinator_->drain(nodes) : Drain::pending;
  }

 private:
  static constexpr uint64_t kPollTimerTag = 0x100;

  void on_timer(uint64_t tag, Instant now, Outbox& out);
  void send_status(Outbox& out);
  void on_message(const Envelope& message, Instant now, Outbox& out);
  void on_open_step(OpenStep open, Instant now, Outbox& out);
  void clear_sum();
  void on_begin_sum(StepOutcome outcome, Instant now, Outbox& out);
  void report_result_if_complete(Outbox& out);
  void on_assignment(Assignment assignment, Instant now);
  void on_lease_revoked(Outbox& out);
  void send_claim(Claim claim, Instant now, Outbox& out);
  void report_micro_batches(Instant now, Outbox& out);
  void on_plan(const LocalStepPlan& plan);

  // Each of these takes the call as far as is possible now, and returns whether it is complete.
  bool serve(StepCall& call, Instant now, Outbox& out);
  bool serve_await(AwaitState& call, Outbox& out);
  bool serve_arrival(Arrive& call, Instant now, Outbox& out);
  void note_replay(Instant now, Outbox& out);
  void offer_state(uint64_t snapshot, Outbox& out);
  void accept_state(Outbox& out);
  bool serve_next(NextMicroBatch& call, Instant now);
  void answer_audit(AuditAnswer answer, Instant now, Outbox& out);
  bool serve_claim(ClaimMicroBatch& call, Instant now, Outbox& out);
  bool serve_share(TakeShare& call, Instant now, Outbox& out);

  NodeSteps& steps_;
  const NodeId self_;
  const bool is_alone_;
  Streams streams_;
  std::optional<Coordinator> coordinator_;  // on the leader
  ChunkedSum sum_;
  StepOutcome outcome_of_sum_;
  bool has_sum_ = false;  // and has not reported its result yet
  std::optional<RowExchange> rows_;

  StepCall* call_ = nullptr;  // the call in which the program waits, if any
  bool has_arrived_ = false;  // the arrival was sent, and the program has not proceeded yet
  bool has_requested_state_ = false;
  std::optional<Instant> replaying_since_;
  std::vector<Duration> replays_;
  bool has_claimed_ = false;          // a claim was sent, and the program has no answer yet
  bool has_requested_share_ = false;  // the share of a local step was requested and has not come
  bool is_adding_ = false;  // between an accepted claim and its report, the sum is the program's
  size_t reported_ = 0;     // of NodeSteps::added
  std::optional<Claim> claim_after_device_;  // it ends a lease, once nothing is enqueued
  Instant enqueued_at_;                      // of the last micro-batch
  bool has_poll_timer_ = false;
  std::optional<Instant> auditing_since_;  // the program is computing `audit_`
  // In the open step: it has answered an audit of all nodes, and has not been asked again.
  bool has_audited_ = false, has_passed_audit_ = false;

  // What the leader has sent, which is kept until the program takes it.
  bool knows_open_step_ = false;  // no call is served until this is set
  std::optional<Proceed> proceed_;
  std::optional<StateOffer> offer_to_make_, offer_;
  std::optional<Assignment> assignment_;  // the micro-batch to compute next
  std::optional<AuditRequest> audit_;
  Lease lease_;
  Instant assigned_at_;
  Computed begun_;  // since then
  std::optional<Claim> claim_answer_;
  std::optional<StepsFailed> failure_;
};

}  // namespace hemiola::steps
