#include "hemiola/average/state_machine.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "hemiola/core/finite.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {
namespace {

void pack(const ReplicaLayout& layout, float* replica, std::span<float> values) {
  layout.for_each_run(replica, [&](const float* row, size_t at, size_t n) {
    if (&values[at] != row) vec().copy(&values[at], row, n);
  });
}

void unpack(const ReplicaLayout& layout, std::span<const float> values, float* replica) {
  layout.for_each_run(replica,
                      [&](float* row, size_t at, size_t n) { vec().copy(row, &values[at], n); });
}

}  // namespace

AverageStateMachine::AverageStateMachine(ReplicaSet& replicas, bool membership_changed)
    : replicas_(replicas),
      replica_group_(replicas),
      streams_(replicas.place().participants(), 0, Kind::average_acked),
      mean_(replicas.place(), kLaneOfMean, replicas.values(), nullptr, 0,
            replicas.options().chunking.values, replicas.machine_ids()) {
  if (replicas.is_borrowed()) {
    require_codec_fits(replicas.options().rule, replicas.options().codec);
    mean_in_place_.emplace(replicas);
    return;
  }
  strategy_ = make_strategy(replica_group_);
  if (membership_changed) at_start_.emplace(replicas_);
}

// A worker that is blocked in a call will continue from its rows as they are. Its values must be
// discarded, because they either include its changes already, which the next collect_changes()
// would add again, or hold an incomplete mean.
void AverageStateMachine::prepare_borrowed_handover() {
  mean_in_place_->abandon();
  for (const WorkerId w : replica_group_.local()) {
    const ReplicaGroup::State& state = replica_group_.state(w);
    if (state.has_all_changes() || state.mean) replicas_.of(w).forget_values();
    if (!state.updates.empty()) replicas_.of(w).withdraw_update();
  }
}

void AverageStateMachine::prepare_handover() {
  if (replicas_.is_borrowed()) return prepare_borrowed_handover();
  if (at_start_ && !ready_) return;  // no worker has run since the last membership change
  for (const WorkerId w : replica_group_.local()) {
    if (!replica_group_.state(w).has_all_changes()) replicas_.of(w).collect_changes();
  }
  strategy_->prepare_handover();
  for (const WorkerId w : replica_group_.local()) {
    replicas_.of(w).update_rows();
    pack(replicas_.layout(), replicas_.of(w).rows(), replica_group_.values(w));
  }
}

void AverageStateMachine::get_ready(Outbox& out) {
  ready_ = !at_start_;
  if (ready_) return out.notify(StateReady{StateMachineId::average});
  if (at_start_->begin(out)) end_of_mean_at_start(out);
}

void AverageStateMachine::end_of_mean_at_start(Outbox& out) {
  ready_ = true;
  at_start_->apply_to_replicas();
  const std::span<const float> mean = at_start_->mean();
  unpack(replicas_.layout(), mean, replicas_.mean());
  replicas_.set_common_start(mean);
  strategy_ = make_strategy(replica_group_);
  out.notify(StateReady{StateMachineId::average});
}

void AverageStateMachine::on(Event& event, Instant now, Outbox& out) {
  const auto* arrived = std::get_if<MessageArrived>(&event);
  const Kind kind = arrived ? arrived->envelope.kind : Kind{};
  const bool allows_duplicate =
      kind == Kind::accept && replica_group_.options().sabotage == AverageSabotage::answers_twice;
  if (!streams_.admit(event, out) && !allows_duplicate) return;
  const size_t first_send = out.sends.size();
  handle(event, now, out);
  streams_.send_all(replica_group_.place().self, first_send, out);
  // The chunks of a mean travel in both directions and so acknowledge each other. An `accept` is
  // acknowledged at once, because no reply need follow it, and its sender would otherwise keep a
  // chunk in memory for each partner.
  if (!arrived || kind == Kind::chunk_part || kind == Kind::chunk_mean) return;
  streams_.acknowledge(arrived->envelope.from, kind == Kind::accept, out);
}

void AverageStateMachine::handle(Event& event, Instant now, Outbox& out) {
  if (auto* posted = std::get_if<CallPosted>(&event)) {
    on_call(static_cast<AverageCall&>(*posted->call), now, out);
  } else if (auto* arrived = std::get_if<MessageArrived>(&event)) {
    on_message(arrived->envelope, now, out);
  } else if (auto* fired = std::get_if<TimerFired>(&event)) {
    if (fired->tag == kWarningTag) {
      warn_of_long_waits(now, out);
    } else if (strategy_) {
      strategy_->on_timer(fired->tag, now, out);
    }
  } else if (std::holds_alternative<Notice>(event)) {
    const auto& notice = std::get<Notice>(event);
    if (std::holds_alternative<JobStarted>(notice) && !warning_timer_set_) {
      warning_timer_set_ = true;
      out.wake_at(StateMachineId::average, now + kLongWait, kWarningTag);
    }
    if (std::holds_alternative<Connected>(notice)) get_ready(out);
    return;
  }
  if (!strategy_) return;
  if (merging_all_ && strategy_->has_merged()) end_merge(out);
  announce_idle(out);
}

void AverageStateMachine::on_call(AverageCall& call, Instant now, Outbox& out) {
  const WorkerId worker = call.worker;
  ReplicaGroup::State& state = replica_group_.state(worker);
  state.since = now;
  state.is_wait_logged = false;
  if (!strategy_ && call.op != AverageOp::mean) return out.complete(call);
  switch (call.op) {
    case AverageOp::step:
      return on_step(static_cast<StepCall&>(call), now, out);
    case AverageOp::idle:
      state.idle = static_cast<IdleCall*>(&call);
      state.idle_announced = false;
      if (!replicas_.shared()) {
        replicas_.of(worker).collect_changes();
        require_finite(replica_group_.values(worker));
      }
      strategy_->became_idle(worker, now, out);
      return;
    case AverageOp::mean:
      state.mean = static_cast<MeanCall*>(&call);
      try_mean(out);
      return;
    case AverageOp::checkpoint:
      strategy_->state(*static_cast<CheckpointCall&>(call).fields);
      out.complete(call);
      return;
    case AverageOp::lend:
      return on_lend(static_cast<LendCall&>(call), out);
  }
}

void AverageStateMachine::on_lend(LendCall& call, Outbox& out) {
  ReplicaGroup::State& state = replica_group_.state(call.worker);
  state.is_lent = call.lends;
  if (!call.lends) state.is_uncollected.clear();  // the next rows include these changes
  strategy_->rows_changed_hands(call.worker);
  call.updates = replica_group_.take_updates(call.worker);
  out.complete(call);
}

// A delay rule gives each step its own weight, so the changes must then be collected after every
// step.
void AverageStateMachine::on_step(StepCall& call, Instant now, Outbox& out) {
  const WorkerId worker = call.worker;
  const DelayRule& delay = replica_group_.options().delay;
  ReplicaGroup::State& state = replica_group_.state(worker);
  state.is_collected = strategy_->needs_values(worker) || state.changes > 0 || delay != DelayRule{};
  call.needs_rows = state.is_collected && !call.has_rows;
  if (call.needs_rows) return out.complete(call);
  state.step = &call;
  call.delay = state.changes;
  // If the model has got all changes of others as updates, nothing has to go back to it now.
  const bool defers_collection = replicas_.of(worker).can_be_lent() &&
                                 strategy_->works_in_background() && delay == DelayRule{} &&
                                 state.offered_changes == state.changes;
  if (state.is_collected && defers_collection) {
    state.is_uncollected.assign(replica_group_.chunks(), true);
  } else if (state.is_collected) {
    replicas_.of(worker).collect_changes(strategy_->step_weight(worker) *
                                         delay.weight(state.changes, strategy_->expected_delay()));
    require_finite(replica_group_.values(worker));
  }
  strategy_->stepped(worker, now, out);
}

// A new strategy may use the values of the node's first worker as a reference, which must be equal
// on all nodes. These values are therefore replaced by the mean while the strategy is constructed.
void AverageStateMachine::resume(StateFields* fields) {
  const ReplicaLayout& layout = replicas_.layout();
  const std::span<float> first_values = replica_group_.values(replica_group_.local()[0]);
  std::vector<float> saved_values(layout.values());
  pack(layout, replicas_.of(replica_group_.local()[0]).rows(), saved_values);
  pack(layout, replicas_.mean(), first_values);
  strategy_ = make_strategy(replica_group_);
  std::copy(saved_values.begin(), saved_values.end(), first_values.begin());
  for (const WorkerId w : replica_group_.local()) {
    pack(layout, replicas_.of(w).rows(), replica_group_.values(w));
    replicas_.of(w).update_rows();
  }
  if (fields) strategy_->state(*fields);
}

void AverageStateMachine::on_message(const Envelope& message, Instant now, Outbox& out) {
  try {
    if (message.kind == Kind::idle) return on_idle(message);
    const bool is_chunk = message.kind == Kind::chunk_part || message.kind == Kind::chunk_mean;
    Reader reader(message.body);
    const uint32_t lane = is_chunk ? reader.get<ChunkHead>().lane : 0;
    if (is_chunk && lane == kLaneOfMeanAtStart) {
      if (at_start_ && at_start_->on_message(message, out)) end_of_mean_at_start(out);
      return;
    }
    if (message.from.value >= replica_group_.place().nodes) return;
    if (is_chunk && mean_in_place_ && MeanInPlace::uses(lane)) {
      if (mean_in_place_->on_message(lane, message, out)) end_mean_in_place(out);
      return;
    }
    if (is_chunk && lane == kLaneOfMean) {
      if (mean_.on_message(message, out)) end_mean(out);
      return;
    }
    if (!strategy_) refuse("an exchange before the first mean");
    strategy_->on_message(message, now, out);
  } catch (const InvalidMessage& e) {
    out.log(Level::warning,
            fmt::format("dropped a message from node {}: {}", message.from.value, e.what()));
  }
}

void AverageStateMachine::on_idle(const Envelope& message) {
  const auto head = decode_or_refuse<IdleHead>(message.body);
  const bool is_for_all_workers = head.worker == kNoWorker && message.from == NodeId{0};
  const bool is_for_one_worker = head.worker.value < replica_group_.size() &&
                                 replica_group_.node_of(head.worker) == message.from;
  if (!(is_for_all_workers || is_for_one_worker) || head.pass < pass_)
    refuse("an invalid idle announcement");
  idle_workers_[head.pass].insert(head.worker);
}

// Announces that a worker is idle once no exchange that it began is in flight. A node that has
// received this announcement for every worker therefore knows that nothing is in flight. Where the
// scheme allows it, the workers inform only node 0, which informs the others.
void AverageStateMachine::announce_idle(Outbox& out) {
  const NodeId self = replica_group_.place().self;
  const bool via_node_0 = !strategy_->needs_idle_from_each_node();
  const auto announce = [&](WorkerId worker, uint32_t nodes) {
    const Bytes body = encode(IdleHead{pass_, worker});
    for (uint32_t n = 0; n < nodes; ++n) {
      if (NodeId{n} != self) out.send(NodeId{n}, Kind::idle, body);
    }
  };
  for (const WorkerId w : replica_group_.local()) {
    ReplicaGroup::State& state = replica_group_.state(w);
    if (!state.idle || state.idle_announced || !strategy_->exchanges_complete(w)) continue;
    state.idle_announced = true;
    idle_workers_[pass_].insert(w);
    announce(w, via_node_0 ? 1 : replica_group_.place().nodes);
  }
  const auto at = idle_workers_.find(pass_);
  if (at == idle_workers_.end() || !strategy_->all_exchanges_complete()) return;
  if (at->second.size() < replica_group_.size() && !at->second.contains(kNoWorker)) return;
  if (via_node_0 && self == NodeId{0}) announce(kNoWorker, replica_group_.place().nodes);
  end_pass(out);
}

void AverageStateMachine::end_pass(Outbox& out) {
  idle_workers_.erase(pass_++);
  strategy_->all_idle();
  for (const WorkerId w : replica_group_.local()) {
    ReplicaGroup::State& state = replica_group_.state(w);
    if (!replicas_.shared()) replicas_.of(w).update_rows();
    state.changes = state.offered_changes = 0;  // the next step begins after all exchanges
    state.idle->has_changed_rows = strategy_->has_changed_idle_values(w);
    out.complete(*std::exchange(state.idle, nullptr));
  }
}

void AverageStateMachine::try_mean(Outbox& out) {
  for (const WorkerId w : replica_group_.local()) {
    if (!replica_group_.state(w).mean) return;
  }
  if (mean_in_place_) return begin_mean_in_place(out);
  merging_all_ = strategy_->merge_all(out);
  if (merging_all_) return;
  sum_.assign(replica_group_.values(), 0);
  for (const WorkerId w : replica_group_.local()) {
    vec().add(sum_.data(), replica_group_.values(w).data(), sum_.size());
  }
  if (mean_.begin(sum_, replica_group_.place().workers_per_node, out)) end_mean(out);
}

// If there is a strategy, the workers have just made an IdleCall, which has collected their
// changes.
void AverageStateMachine::begin_mean_in_place(Outbox& out) {
  const MeanCall& call = *replica_group_.state(replica_group_.local()[0]).mean;
  std::vector<MeanInPlace::Part> parts;
  for (const WorkerId w : replica_group_.local()) {
    Replica& replica = replicas_.of(w);
    if (!strategy_ && !call.are_equal) {
      if (replica.has_started()) replica.collect_changes();
      replica.has_started() ? replica.update_rows() : replica.start_from_rows();
    }
    parts.push_back({&replica, replica_group_.state(w).mean->has_model});
  }
  if (mean_in_place_->begin(std::move(parts), call, out)) end_mean_in_place(out);
}

void AverageStateMachine::end_mean_in_place(Outbox& out) {
  replicas_.on_model_received();
  if (strategy_) {
    strategy_->continue_from_mean();
  } else {
    replicas_.set_common_start(replica_group_.values(replica_group_.local()[0]));
    strategy_ = make_strategy(replica_group_);
  }
  for (const WorkerId w : replica_group_.local()) {
    MeanCall& call = *std::exchange(replica_group_.state(w).mean, nullptr);
    call.reasons = strategy_->reasons();
    out.complete(call);
  }
}

void AverageStateMachine::end_merge(Outbox& out) {
  merging_all_ = false;
  for (const WorkerId w : replica_group_.local()) {
    MeanCall& call = *std::exchange(replica_group_.state(w).mean, nullptr);
    call.distance2 = call.norm2 = 0;
    call.fingerprint = 0;
    call.reasons = strategy_->reasons();
    out.complete(call);
  }
}

void AverageStateMachine::end_mean(Outbox& out) {
  double norm2 = 0;
  for (size_t i = 0; i < sum_.size(); ++i) norm2 += double{sum_[i]} * sum_[i];
  unpack(replicas_.layout(), sum_, replicas_.mean());
  for (const WorkerId w : replica_group_.local()) {
    MeanCall& call = *std::exchange(replica_group_.state(w).mean, nullptr);
    const auto values = replica_group_.values(w);
    call.norm2 = norm2;
    call.fingerprint = fingerprint_of(values);
    call.reasons = strategy_->reasons();
    call.distance2 = 0;
    for (size_t i = 0; i < values.size(); ++i) {
      const double d = double{values[i]} - sum_[i];
      call.distance2 += d * d;
    }
    out.complete(call);
  }
}

void AverageStateMachine::warn_of_long_waits(Instant now, Outbox& out) {
  for (const WorkerId w : replica_group_.local()) {
    ReplicaGroup::State& state = replica_group_.state(w);
    if (!state.step || now - state.since < kLongWait || std::exchange(state.is_wait_logged, true))
      continue;
    out.log(Level::warning,
            fmt::format("worker {} has waited {:.0f} s for {} to average with", w.value,
                        (now - state.since).seconds(), strategy_->waits_for(w)));
  }
  out.wake_at(StateMachineId::average, now + kLongWait, kWarningTag);
}

}  // namespace hemiola
