#include "hemiola/steps/state_machine.h"

#include <utility>

#include "hemiola/core/exit_status.h"

namespace hemiola::steps {

StepStateMachine::StepStateMachine(NodeSteps& steps, NodeId self,
                                   const std::vector<Member>& members, ClusterLink cluster)
    : steps_(steps),
      self_(self),
      is_alone_(members.size() == 1),
      streams_(static_cast<uint32_t>(members.size()), 0, Kind::steps_acked),
      sum_(self, static_cast<uint32_t>(members.size()), steps.options.tuning, steps.host,
           steps.accumulator),
      failure_(steps.exclusion) {
  steps.is_receiving_state = steps.waits_for_device = false;
  if (steps.rows) rows_.emplace(steps, self, static_cast<uint32_t>(members.size()));
  if (self == kLeader)
    coordinator_.emplace(steps.options, steps.accumulator, steps.as_leader, members,
                         std::move(cluster));
}

void StepStateMachine::on(Event& event, Instant now, Outbox& out) {
  if (!streams_.admit(event, out)) return;
  const size_t first_send = out.sends.size();
  const auto* arrived = std::get_if<MessageArrived>(&event);
  if (arrived) {
    on_message(arrived->envelope, now, out);
  } else if (const auto* posted = std::get_if<CallPosted>(&event)) {
    call_ = static_cast<StepCall*>(posted->call);
  } else if (const auto* fired = std::get_if<TimerFired>(&event)) {
    on_timer(fired->tag, now, out);
  } else if (const auto* notice = std::get_if<Notice>(&event)) {
    if (std::holds_alternative<JobStarted>(*notice)) {
      enqueued_at_ = now;
      sum_.start(out);
      send_status(out);
    }
    if (std::holds_alternative<JobOver>(*notice)) {
      call_ = nullptr;
      if (rows_) rows_->abandon_read();
    }
  }

  report_result_if_complete(out);
  const bool can_serve = knows_open_step_ && (!rows_ || rows_->is_ready());
  if (call_ && failure_) {
    if (rows_) rows_->abandon_read();
    out.complete(*std::exchange(call_, nullptr), failure_->why, failure_->code);
  } else if (call_ && can_serve && serve(*call_, now, out)) {
    out.complete(*std::exchange(call_, nullptr));
  }
  const Sabotage sabotage = steps_.options.tuning.sabotage;
  if (sabotage != Sabotage::reports_only_in_calls || std::holds_alternative<CallPosted>(event))
    report_micro_batches(now, out);
  steps_.waits_for_device = sum_.waits_for_device() && sabotage != Sabotage::hides_hung_device;
  streams_.send_all(self_, first_send, out);
  if (arrived) streams_.acknowledge(arrived->envelope.from, false, out);
}

void StepStateMachine::on_timer(uint64_t tag, Instant now, Outbox& out) {
  if (tag == kPollTimerTag) {
    has_poll_timer_ = false;
  } else if (tag == ChunkedSum::kTimerTag) {
    sum_.on_timer(now, out);
  } else if (tag == RowExchange::kTimerTag) {
    rows_->on_timer(now, out);
  } else if (coordinator_) {
    coordinator_->on_timer(now, out);
  }
}

void StepStateMachine::send_status(Outbox& out) {
  StepStatus status{steps_.has_model,
                    steps_.open,
                    steps_.added,
                    steps_.planning,
                    steps_.speed.settled(),
                    steps_.needs_audit,
                    steps_.has_offered_state,
                    steps_.knows_job,
                    steps_.is_newcomer,
                    steps_.late_steps};
  if (steps_.rows) status.rows = steps_.rows->status();
  for (const Enqueued& one : steps_.enqueued) status.enqueued.push_back(one.of);
  if (steps_.options.tuning.sabotage == Sabotage::forgets_added) status.added.clear();
  if (steps_.options.tuning.sabotage == Sabotage::forgets_enqueued) status.enqueued.clear();
  if (steps_.options.tuning.sabotage == Sabotage::reports_first_of_several) {
    for (MicroBatchReport& report : status.added) report.of.count = 1;
  }
  reported_ = steps_.added.size();
  out.send(kLeader, Kind::step_status, encode(status));
}

void StepStateMachine::on_message(const Envelope& message, Instant now, Outbox& out) {
  switch (message.kind) {
    case Kind::open_step:
      return on_open_step(decode<OpenStep>(message.body), now, out);
    case Kind::proceed:
      proceed_ = decode<Proceed>(message.body);
      steps_.late_steps = 0;
      return;
    case Kind::rounding_grid:
      require_well_formed(message.body.size() == steps_.accumulator.grid().state().size());
      return steps_.accumulator.grid().load(message.body.span());
    case Kind::steps_failed:
      failure_ = decode<StepsFailed>(message.body);
      if (is_exclusion(failure_->code)) steps_.exclusion = failure_;
      return;
    case Kind::convictions:
      for (Conviction& one : decode<Convictions>(message.body).all)
        steps_.convictions.push_back(std::move(one));
      return;
    case Kind::other_bits:
      steps_.other_bits = decode<OtherBits>(message.body);
      return;
    case Kind::audit_request:
      audit_ = decode<AuditRequest>(message.body);
      steps_.needs_audit = steps_.needs_audit || audit_->is_to_all;
      return;
    case Kind::discard_sum:
      clear_sum();
      return out.send(kLeader, Kind::sum_discarded, {});
    case Kind::assignment:
      return on_assignment(decode<Assignment>(message.body), now);
    case Kind::revoke_lease:
      return on_lease_revoked(out);
    case Kind::claim_answer:
      claim_answer_ = decode<Claim>(message.body);
      // The new assignment may be the same micro-batch that the program began in an earlier
      // generation and has just claimed. It must not be computed again.
      if (assignment_ && assignment_->last == claim_answer_->of) assignment_.reset();
      return;
    case Kind::local_step_plan:
      return on_plan(decode<LocalStepPlan>(message.body));
    case Kind::begin_sum:
      return on_begin_sum(decode<StepOutcome>(message.body), now, out);
    case Kind::memory_address:
    case Kind::memory_addresses:
    case Kind::sums_ready:
    case Kind::partial_sum:
    case Kind::summed_chunk:
    case Kind::range_ready:
    case Kind::ranges_taken:
      return sum_.on_message(message, now, out);
    case Kind::row_plan:
    case Kind::row_authors:
    case Kind::row_piece:
    case Kind::last_row_piece:
      return rows_.value().on_message(message, out);
    case Kind::save_state:
      offer_to_make_ = decode<StateOffer>(message.body);
      return;
    case Kind::state_offer:
      offer_ = decode<StateOffer>(message.body);
      steps_.is_receiving_state = true;
      return;
    default:
      require_well_formed(coordinator_.has_value());
      return coordinator_->on_message(message, now, out);
  }
}

void StepStateMachine::on_open_step(OpenStep open, Instant now, Outbox& out) {
  require_well_formed(open.ranges.size() == steps_.options.tensors.size());
  if (open.step > steps_.open.step && steps_.rows) steps_.rows->commit(steps_.open.step);
  if (open.step > steps_.open.step && steps_.uncommitted) steps_.commit(open);
  if (open.step > steps_.open.step && std::exchange(has_audited_, false)) {
    if (has_passed_audit_) steps_.audited_step = steps_.open.step;
    steps_.needs_audit = false;
  }
  if (!steps_.audited_step) steps_.audited_step = open.step;
  if (open.step != steps_.open.step || open.repeats != steps_.open.repeats) clear_sum();
  steps_.open = std::move(open);
  assignment_.reset();
  knows_open_step_ = steps_.knows_job = true;
  if (rows_) rows_->on_open_step(now, out);
}

void StepStateMachine::clear_sum() {
  steps_.clear_sum();
  reported_ = 0;
}

void StepStateMachine::on_begin_sum(StepOutcome outcome, Instant now, Outbox& out) {
  require_well_formed(outcome.largest.size() == steps_.options.tensors.size());
  steps_.uncommitted.reset();
  assignment_.reset();
  outcome.totals.place = steps_.place_of_result(outcome, is_alone_);
  for (size_t tensor = 0; tensor < outcome.largest.size(); ++tensor) {
    if (outcome.largest[tensor] == kNotFinite) outcome.totals.not_finite.push_back(tensor);
  }
  outcome_of_sum_ = std::move(outcome);
  steps_.accumulator.keep_results_in(steps_.copy_of_result());
  sum_.begin(outcome_of_sum_, steps_.open, {steps_.has_sum(), steps_.device}, now, out);
}

// The rows are summed as soon as their gradients are there, which may be during the all-reduce.
void StepStateMachine::report_result_if_complete(Outbox& out) {
  has_sum_ = sum_.take_finished() || has_sum_;
  if (rows_ && !rows_->sum_gradients(out)) return;
  if (!std::exchange(has_sum_, false)) return;
  steps_.uncommitted = std::move(outcome_of_sum_);
  out.send(kLeader, Kind::has_result,
           rows_ ? encode(steps_.rows->result_of(steps_.open.step)) : Bytes());
}

void StepStateMachine::on_assignment(Assignment assignment, Instant now) {
  assigned_at_ = now;
  begun_ = {};
  lease_ = Lease(std::move(assignment));
  assignment_ = lease_.current();
}

void StepStateMachine::on_lease_revoked(Outbox& out) {
  if (!lease_.is_active()) return;
  const bool keeps = steps_.options.tuning.sabotage == Sabotage::keeps_revoked_lease;
  const uint32_t count = keeps ? Lease(lease_).give_up() : lease_.give_up();
  out.send(kLeader, Kind::lease_returned, encode(LeaseReturned{count}));
}

void StepStateMachine::send_claim(Claim claim, Instant now, Outbox& out) {
  claim.computed = std::exchange(begun_, {});
  claim.spent = now - assigned_at_;
  if (claim.computed.calls > 0) steps_.speed.add(claim.computed, claim.spent, now);
  out.send(kLeader, Kind::claim, encode(claim));
}

// The micro-batches of a lease are reported together, except those of a device: its lease is long,
// so the leader follows its progress. The claim goes first, because the last report may end the
// attempt at the step to which the claim belongs.
void StepStateMachine::report_micro_batches(Instant now, Outbox& out) {
  if (is_adding_ || !knows_open_step_) return;
  steps_.collect_finished();
  const bool claims_at_launch = steps_.options.tuning.sabotage == Sabotage::claims_at_launch;
  if (claim_after_device_ && (steps_.enqueued.empty() || claims_at_launch))
    send_claim(*std::exchange(claim_after_device_, std::nullopt), now, out);
  if (reported_ < steps_.added.size() && (steps_.device || !lease_.covers_current())) {
    const auto news =
        std::span(steps_.added).subspan(std::exchange(reported_, steps_.added.size()));
    out.send(kLeader, Kind::micro_batches_added,
             encode(MicroBatchesAdded{{news.begin(), news.end()}}));
  }
  // During a lease, the program's calls suffice. If it stalls, the lease is revoked.
  if (!steps_.enqueued.empty() && !lease_.is_active() && !std::exchange(has_poll_timer_, true))
    out.wake_at(StateMachineId::steps, next_poll(enqueued_at_, now), kPollTimerTag);
}

void StepStateMachine::on_plan(const LocalStepPlan& plan) {
  const auto& [first, end, total] = plan.share;
  require_well_formed(plan.planning.planned_steps > 0 && first <= end && end <= total && total > 0);
  steps_.planning = plan.planning;
  if (!plan.share.empty()) steps_.shares[plan.planning.planned_steps - 1] = plan.share;
}

void StepStateMachine::offer_state(uint64_t snapshot, Outbox& out) {
  HEMIOLA_CHECK(offer_to_make_ && steps_.has_model);
  StateOffer offer = *std::exchange(offer_to_make_, std::nullopt);
  offer.snapshot = snapshot;
  steps_.has_offered_state = true;
  for (const NodeId receiver : offer.to) out.send(receiver, Kind::state_offer, encode(offer));
}

// Like every call, this waits until the open step is known, because a node that has the model may
// be the only one to survive.
void StepStateMachine::accept_state(Outbox& out) {
  steps_.has_model = true;
  steps_.is_receiving_state = steps_.has_offered_state = false;
  out.send(kLeader, Kind::state_received, {});
}

bool StepStateMachine::serve(StepCall& call, Instant now, Outbox& out) {
  switch (call.op) {
    case Op::await_state:
      return serve_await(static_cast<AwaitState&>(call), out);
    case Op::arrive:
      return serve_arrival(static_cast<Arrive&>(call), now, out);
    case Op::offer_state:
      offer_state(static_cast<OfferState&>(call).snapshot, out);
      return true;
    case Op::accept_state:
      accept_state(out);
      return true;
    case Op::next:
      return serve_next(static_cast<NextMicroBatch&>(call), now);
    case Op::answer:
      answer_audit(std::move(static_cast<AnswerAudit&>(call).answer), now, out);
      return true;
    case Op::claim:
      return serve_claim(static_cast<ClaimMicroBatch&>(call), now, out);
    case Op::take_share:
      return serve_share(static_cast<TakeShare&>(call), now, out);
    case Op::read_rows:
      return rows_->serve(static_cast<ReadRows&>(call), out);
    case Op::report:
      if (rows_) rows_->send_gradients(steps_.added_rows.back(), out);
      is_adding_ = false;
      enqueued_at_ = now;
      return true;
  }
  return true;
}

bool StepStateMachine::serve_next(NextMicroBatch& call, Instant now) {
  if (call.only_if_leased && (!lease_.is_granted() || audit_)) return true;
  if (call.step < steps_.open.step) {
    require_well_formed(steps_.committed.contains(call.step));
    call.committed = steps_.committed.at(call.step);
    call.is_next_committed = call.step + 1 < steps_.open.step;
    return true;
  }
  if (audit_) {
    auditing_since_ = now;
    call.assignment = {{audit_->index}};
    return call.is_audit = true;
  }
  call.assignment = std::exchange(assignment_, std::nullopt);
  if (!call.assignment) return false;
  if (is_alone_ && !steps_.has_sum()) steps_.accumulator.release_result();
  begun_.micro_batches += call.assignment->last.count;
  ++begun_.calls;
  return true;
}

void StepStateMachine::answer_audit(AuditAnswer answer, Instant now, Outbox& out) {
  if (!auditing_since_) return;
  answer.spent = now - *std::exchange(auditing_since_, std::nullopt);
  if (assignment_) assigned_at_ = std::min(assigned_at_ + answer.spent, now);
  answer.digest.last_good_step = *steps_.audited_step;
  answer.digest.is_newcomer = steps_.is_newcomer;
  const bool is_to_all = std::exchange(audit_, std::nullopt)->is_to_all;
  has_audited_ = has_audited_ || is_to_all;
  has_passed_audit_ = is_to_all && !answer.digest.sketch.empty();
  steps_.speed.add(answer.spent.seconds(), now);
  out.send(kLeader, Kind::audit_answer, encode(answer));
}

bool StepStateMachine::serve_await(AwaitState& call, Outbox& out) {
  call.start = {steps_.open, steps_.accumulator.grid().state()};
  if (steps_.has_model || call.knows_donors) return true;
  if (!std::exchange(has_requested_state_, true)) out.send(kLeader, Kind::state_request, {});
  return (call.offer = std::exchange(offer_, std::nullopt)).has_value();
}

// The first replays may compile, so the leader hears only of the best of several.
void StepStateMachine::note_replay(Instant now, Outbox& out) {
  if (const auto since = std::exchange(replaying_since_, now)) replays_.push_back(now - *since);
  if (replays_.size() > SpeedEstimate::kWarmUpMicroBatches)
    out.send(kLeader, Kind::replay_time, encode(ReplayTime{std::ranges::min(replays_)}));
}

bool StepStateMachine::serve_arrival(Arrive& call, Instant now, Outbox& out) {
  using Answer = Arrive::Answer;
  if (call.arrival.is_step()) steps_.forget_steps_before(call.arrival.steps_done);
  if (offer_) {
    call.offer = *std::exchange(offer_, std::nullopt);
    call.answer = Answer::fetch_state;
  } else if (proceed_) {
    call.proceed = *std::exchange(proceed_, std::nullopt);
    has_arrived_ = steps_.has_offered_state = false;
    call.convictions = std::exchange(steps_.convictions, {});
    call.other_bits = std::exchange(steps_.other_bits, std::nullopt);
    call.answer = Answer::proceed;
  } else if (offer_to_make_) {
    call.answer = Answer::save_state;
  } else if (call.arrival.is_step() && call.arrival.steps_done < steps_.open.step) {
    if (!std::exchange(has_arrived_, false)) note_replay(now, out);
    call.answer = Answer::committed;
  } else {
    if (call.arrival.model) call.arrival.model->is_newcomer = steps_.is_newcomer;
    if (steps_.other_bits) call.arrival.promises_equal_bits = false;
    if (!std::exchange(has_arrived_, true)) out.send(kLeader, Kind::arrival, encode(call.arrival));
    return false;
  }
  return true;
}

bool StepStateMachine::serve_claim(ClaimMicroBatch& call, Instant now, Outbox& out) {
  Claim& claim = call.claim;
  if (call.only_if_leased && !lease_.is_granted()) return true;
  require_well_formed(has_claimed_ || !lease_.is_granted() || lease_.current().last == claim.of);
  if (has_claimed_) {
    if (!claim_answer_) return false;
    has_claimed_ = false;
    claim = *std::exchange(claim_answer_, std::nullopt);
  } else if (lease_.finish_current()) {
    claim.accepted = true;
    assignment_ = lease_.current();
  } else {
    claim.accepted = claim.ends_lease = lease_.take_grant();
    if (call.only_if_leased) {
      claim_after_device_ = claim;
    } else {
      send_claim(claim, now, out);
    }
    has_claimed_ = !claim.accepted;
  }
  is_adding_ = claim.accepted;
  return !has_claimed_;
}

bool StepStateMachine::serve_share(TakeShare& call, Instant now, Outbox& out) {
  const uint64_t step = call.begun.step;
  if (!std::exchange(has_requested_share_, true)) {
    if (call.begun.micro_batch_seconds > 0) steps_.speed.add(call.begun.micro_batch_seconds, now);
    out.send(kLeader, Kind::local_step_begun, encode(call.begun));
  }
  if (steps_.planning.planned_steps <= step) return false;
  has_requested_share_ = false;
  auto& shares = steps_.shares;
  shares.erase(shares.begin(), shares.lower_bound(step));
  const auto share_of = [&](uint64_t number) {
    return shares.contains(number) ? shares[number].of(call.begun.micro_batches) : Share{};
  };
  call.share = share_of(step);
  call.next_share = share_of(step + 1);
  call.pause_follows = steps_.planning.pause_at == step + 1;
  return true;
}

}  // namespace hemiola::steps
