#include "hemiola/cluster/state_machine.h"

#include <algorithm>

#include "hemiola/cluster/log_text.h"

namespace hemiola {
namespace {

constexpr size_t kMaxFutureMessages = 10'000;

bool is_for_coordinator(Kind kind) {
  return kind == Kind::join || kind == Kind::ready || kind == Kind::failed ||
         kind == Kind::finished || kind == Kind::want_block || kind == Kind::reduce_part ||
         kind == Kind::ask_leave || kind == Kind::link_measured;
}

// True if a message is valid only under the membership under which it was sent.
bool is_bound_to_membership(Kind kind) {
  switch (kind) {
    case Kind::join:
    case Kind::membership:
    case Kind::proposal:
    case Kind::heartbeat:
    case Kind::failed:
    case Kind::finished:
    case Kind::end:
    case Kind::ask_leave:
    case Kind::standby:
    case Kind::probe:
    case Kind::probe_echo:
      return false;
    default:
      return true;
  }
}

}  // namespace

ClusterStateMachine::ClusterStateMachine(ClusterOptions options)
    : options_(std::move(options)),
      connections_(options_, static_cast<uint64_t>(Tag::dial)),
      detector_(options_),
      heartbeat_plan_(options_),
      link_monitor_(options_, membership_, detector_),
      status_(options_),
      calls_(options_, membership_),
      sum_tree_(options_.self, membership_) {
  validate(options_);
  joining_.is_loading_data = options_.loads_data_first;
  if (options_.self == joining_.leader) coordinator_.emplace(options_, accounts_);
}

void ClusterStateMachine::on(Event& event, Instant now, Outbox& out) {
  if (phase_ == Phase::over) return;
  if (auto* arrived = std::get_if<MessageArrived>(&event)) {
    on_message(arrived->envelope, now, out);
  } else if (auto* fired = std::get_if<TimerFired>(&event)) {
    on_timer(fired->tag, now, out);
  } else if (auto* posted = std::get_if<CallPosted>(&event)) {
    on_call(static_cast<ClusterCall&>(*posted->call), now, out);
  } else if (auto* up = std::get_if<PeerUp>(&event)) {
    if (up->again) sum_tree_.on_link_restored(up->peer, out);
    on_peer_up(up->peer, now, out);
  } else if (auto* lost = std::get_if<PeerLost>(&event)) {
    on_peer_lost(*lost, now, out);
  } else if (auto* wanted = std::get_if<LinkWanted>(&event)) {
    open_link(wanted->peer, now, out);
  } else if (auto* notice = std::get_if<Notice>(&event)) {
    on_notice(*notice, now, out);
  } else if (auto* stored = std::get_if<MembershipStored>(&event)) {
    on_stored(stored->membership, now, out);
  } else if (auto* lost_store = std::get_if<StoreLost>(&event)) {
    store_.on_unreachable(lost_store->why, level_of_trouble({}, now), now, out);
  } else if (auto* request = std::get_if<LeaveAsked>(&event)) {
    if (request->has_lost_launcher)
      store_.on_unreachable("the agent has given up on the launcher", Level::info, now, out);
    on_leave_requested(*request, out);
  } else if (auto* prepared = std::get_if<Prepared>(&event)) {
    on_prepared(*prepared, now, out);
  } else if (auto* failed = std::get_if<StateFailed>(&event)) {
    report_failure({Failed::What::worker, kNoWorker.value, failed->why, failed->code}, now, out);
  } else if (phase_ == Phase::stopping_workers) {  // the event is WorkersStopped
    workers_run_ = false;
    adopt(*std::exchange(next_membership_, std::nullopt), now, out);
  }
  is_cut_off_from_store_ =
      store_.unreachable_since() && options_.sabotage != ClusterSabotage::hides_lost_store;
  if (!coordinates() || phase_ == Phase::over) return;
  for (const auto& [from, request] : std::exchange(deferred_requests_, {})) {
    coordinator_->on_message(request, now, out);
  }
  if (const auto relay = relay_to_store()) {
    for (const Outbox::Proposal& proposal : std::exchange(out.proposals, {}))
      out.send(*relay, Kind::proposal, encode(proposal.membership));
  }
  const bool can_propose = can_store() && !store_.belongs_to_other_run();
  wants_pause_ = is_shutting_down() || (can_propose && coordinator_->has_node_to_admit() &&
                                        coordinator_->have_all_caught_up());
}

void ClusterStateMachine::on_timer(uint64_t tag, Instant now, Outbox& out) {
  switch (static_cast<Tag>(tag)) {
    case Tag::begin:
      return begin(now, out);
    case Tag::tick:
      return tick(now, out);
    case Tag::dial:
      return connections_.retry_due(now, out);
    case Tag::end_wait:
      if (!reported_failure_ || now < reported_failure_->deadline) return;
      end_with(outcome_of(reported_failure_->failed, others_can_continue()), out);
  }
}

void ClusterStateMachine::begin(Instant now, Outbox& out) {
  if (phase_ != Phase::idle) return;
  phase_ = Phase::joining;
  joining_.waiting_since = now;
  out.wake_at(StateMachineId::cluster, now + options_.heartbeat, static_cast<uint64_t>(Tag::tick));
  // With a membership store, the node first waits to hear from it whether the job has begun.
  if (!options_.survives_failures) {
    join_through(joining_.leader, options_.rendezvous, now, out);
  }
}

void ClusterStateMachine::tick(Instant now, Outbox& out) {
  if (coordinates()) {
    Instant all_heard = now;
    for (const Member& m : membership_.members) {
      all_heard = std::min(all_heard, detector_.last_heard(m.node).value_or(now));
    }
    std::set<NodeId> silent = connections_.connected();
    std::erase_if(silent, [&](NodeId peer) { return !detector_.is_overdue(peer, now); });
    coordinator_->note_silent(std::move(silent));
    keep_accounts(now);
    coordinator_->drain_with(node_.drain);
    coordinator_->on_tick(now, out, all_heard);
    status_.set_leader_status(coordinator_->status(now), now);
    if (phase_ == Phase::running && can_store()) {
      if (auto standings =
              coordinator_->judge_machines(node_.state_size(), rebalancing_.is_expected, now, out);
          !standings.empty())
        node_.on_standings(std::move(standings));
    }
  }
  report_link(probe_.on_tick(now), out);
  if (tracks_members() && leader() == options_.self && heartbeat_plan_.is_large(membership_)) {
    const MemberLinks& links = link_monitor_.links();
    heartbeat_plan_.note_doubt(links.any_in_doubt(links.report(membership_, now)));
  }
  if (detector_.is_overdue(leader(), now)) open_all_links(now, out);
  send_heartbeats(now, out);
  check_silent_peers(now, out);
  review_links(now, out);
  if (has_lost_launcher_ && tracks_members()) on_leave_requested({.may_wait = true}, out);
  wait_while_blocked(now, out);
  watch_disk(out);
  leave_if_in_the_way(now, out);
  if (phase_ == Phase::over) return;
  rebalance_if_due(now, out);
  for (const NodeId peer : connections_.dialled_peers()) {
    if (const auto lost = connections_.check_timeout(peer, level_of_trouble(peer, now), now, out))
      on_dial_failed(*lost, now, out);
    if (phase_ == Phase::over) return;
  }
  log_wait_to_join(now, out);
  report_load_failure(now, out);
  if (store_.is_membership_gone(now)) form_first_membership({}, now, out);
  out.wake_at(StateMachineId::cluster, now + options_.heartbeat, static_cast<uint64_t>(Tag::tick));
}

// A node is not to blame for the time in which the job is unable to remove it.
void ClusterStateMachine::keep_accounts(Instant now) {
  if (!options_.survives_failures || !calls_.knows_of_work() || blocked_) return;
  if (coordinator_->awaits_store()) return;
  std::vector<std::optional<Activities>> members;
  for (const Member& member : membership_.members) {
    const bool is_silent = detector_.is_overdue(member.node, now) ||
                           link_monitor_.failed_peers().contains(member.node);
    members.push_back(is_silent ? std::nullopt : std::optional(status_.activities_of(member.node)));
  }
  accounts_.on_tick(members, options_.heartbeat,
                    hang_detector_.limit_of(WorkerSample::State::micro_batch));
  node_.on_hold_ups(accounts_.hold_ups());
}

Heartbeat ClusterStateMachine::next_heartbeat(Instant now) {
  Heartbeat heartbeat = status_.next_heartbeat(coordinates());
  heartbeat.awaited_sum = calls_.awaited_sum();
  const bool leads = leader() == options_.self;
  heartbeat.activities =
      leads ? status_.activities_in(membership_) : status_.activities_of(options_.self);
  heartbeat.hang_limits = hang_detector_.limits;
  heartbeat.debts = leads ? accounts_.debts(now) : std::vector<Debt>();
  heartbeat.store_access = !store_.unreachable_since() ? StoreAccess::direct
                           : can_store()               ? StoreAccess::through_member
                                                       : StoreAccess::none;
  const MemberLinks& links = link_monitor_.links();
  heartbeat.links = links.report(membership_, now);
  if (!tracks_members() || !leads || !heartbeat_plan_.is_large(membership_)) return heartbeat;
  if (phase_ == Phase::running && !(heartbeat.links.empty() && links.all_good())) {
    heartbeat_plan_.note_trouble(now);
  }
  heartbeat.alert = (phase_ != Phase::running || heartbeat_plan_.leader_calls_alert(now)) &&
                    options_.sabotage != ClusterSabotage::never_alerts;
  heartbeat.opens_all_links = heartbeat_plan_.leader_opens_all_links() &&
                              options_.sabotage != ClusterSabotage::never_opens_all;
  return heartbeat;
}

bool ClusterStateMachine::is_on_alert(Instant now) const {
  if (!heartbeat_plan_.is_large(membership_) || phase_ != Phase::running) return true;
  if (leader() == options_.self || status_.leader_status().alert) return true;
  return link_monitor_.failed_peers().contains(leader()) || detector_.is_overdue(leader(), now);
}

std::vector<NodeId> ClusterStateMachine::choose_heartbeat_peers(Instant now) {
  std::set<NodeId> skipped_peers;
  if (!is_on_alert(now)) {
    for (size_t position = 1; position < membership_.participants(); ++position) {
      skipped_peers.insert(membership_.participant(position).node);
    }
  }
  std::vector<NodeId> peers;
  for (const NodeId peer : connections_.connected()) {
    const bool chosen = !skipped_peers.contains(peer);
    detector_.expect(peer, chosen ? Expectation::heartbeats : Expectation::nothing, now);
    if (chosen) peers.push_back(peer);
  }
  return peers;
}

void ClusterStateMachine::send_heartbeats(Instant now, Outbox& out) {
  const std::vector<NodeId> peers = choose_heartbeat_peers(now);
  Heartbeat heartbeat = next_heartbeat(now);
  heartbeat.roll_call = link_monitor_.holds_roll_call();
  const Bytes body = encode(heartbeat);
  for (const NodeId peer : peers) out.send(peer, Kind::heartbeat, body);
  if (is_on_alert(now) || options_.sabotage == ClusterSabotage::never_probes) return;
  heartbeat.roll_call = true;
  for (const NodeId peer : heartbeat_plan_.next_probes(membership_)) {
    if (!connections_.is_connected(peer)) continue;
    detector_.expect(peer, Expectation::answer, now);
    out.send(peer, Kind::heartbeat, encode(heartbeat));
  }
}

void ClusterStateMachine::on_heartbeat(NodeId from, Generation generation, Heartbeat heartbeat,
                                       Instant now, Outbox& out) {
  if (auto line = detector_.heard(from, now)) out.log(silence_levels_[from], *line);
  if (tracks_members() && membership_.has(from)) {
    on_link_report(from, generation, heartbeat, now, out);
  }
  if (heartbeat.roll_call) {
    Heartbeat answer = next_heartbeat(now);
    answer.answers = heartbeat.number;
    out.send(from, Kind::heartbeat, encode(answer));
  }
  if (membership_.has(from) && !membership_.has(from, heartbeat.instance)) return;
  store_.on_heartbeat(from, heartbeat.store_access);
  if (heartbeat.store_access != StoreAccess::direct && membership_.has(from) &&
      generation < membership_.generation)
    out.send(from, Kind::membership, encode(membership_));
  status_.set_activities(from, heartbeat.activities);
  hang_detector_.limits.merge(heartbeat.hang_limits);
  if (coordinates() && generation == membership_.generation) {
    coordinator_->note_awaited_sum(from, heartbeat.awaited_sum);
  }
  if (from != leader()) return;
  if (heartbeat.opens_all_links) open_all_links(now, out);
  accounts_.adopt(heartbeat.debts, now);
  const bool alert_begins = heartbeat.alert && !status_.leader_status().alert;
  status_.set_leader_status(std::move(heartbeat), now);
  if (alert_begins) choose_heartbeat_peers(now);
}

void ClusterStateMachine::check_silent_peers(Instant now, Outbox& out) {
  FailureDetector::Findings findings = detector_.judge(now);
  if (findings.stall_warning) out.log(Level::warning, *findings.stall_warning);
  store_.discount(findings.absence, now);
  if (blocked_) blocked_->since = std::min(now, blocked_->since + findings.absence);
  for (const auto& [peer, verdict] : findings.peers) {
    if (verdict.what == Silence::warn) {
      silence_levels_[peer] = level_of_trouble(peer, now);
      out.log(silence_levels_[peer], verdict.reason);
    } else if (options_.survives_failures && !membership_.has(peer)) {
      // A silent peer that is not a member delays nobody. The exception is the founder, in case
      // no other node can take its place.
      const bool forms_first_membership =
          phase_ == Phase::joining && peer == leader() && !store_.has_seen_membership();
      if (forms_first_membership && now - joining_.waiting_since >= options_.join_timeout) {
        return end_with({.reason = verdict.reason + ", and the job has not begun", .early = true},
                        out);
      }
      if (phase_ == Phase::joining && peer == leader()) redial_leader_if_gone(now, out);
    } else if (options_.survives_failures) {
      on_member_lost(peer, MemberLinks::Cause::silent, verdict.reason, now, out);
    } else {
      report_failure({Failed::What::silent, peer.value, verdict.reason}, now, out);
    }
  }
}

Level ClusterStateMachine::level_of_trouble(std::optional<NodeId> peer, Instant now) const {
  // A node that waits to be admitted watches only the leader, as all members do.
  if (membership_.members.empty()) return joining_.members > 1 ? Level::info : Level::warning;
  const auto is_heard = [&](const Member& member) {
    return member.node == options_.self ||
           (member.node != peer &&
            link_monitor_.links().inbound(member.node, now) == Reception::good);
  };
  const auto speaker = std::ranges::find_if(membership_.members, is_heard);
  if (speaker == membership_.members.end() || speaker->node == options_.self) return Level::warning;
  const bool is_own_link =
      peer && membership_.has(*peer) && speaker->node == leader() &&
      state_in(status_.leader_status().links, *peer).inbound == Reception::good;
  return is_own_link ? Level::warning : Level::info;
}

void ClusterStateMachine::on_dial_failed(const PeerLost& lost, Instant now, Outbox& out) {
  const bool has_ended = lost.closed && connections_.is_opening_on_demand(lost.peer);
  if (has_ended && tracks_members() && membership_.has(lost.peer)) {
    connections_.retry_later(lost, now, out);
    link_monitor_.links().lose(lost.peer, MemberLinks::Cause::closed, lost.why, now);
    return review_links(now, out);
  }
  // A member that stays unreachable is removed by a roll call, so the attempts need no time limit.
  const bool keeps_trying = options_.survives_failures && phase_ != Phase::joining;
  const bool has_time = connections_.time_dialling(lost.peer, now) < options_.join_timeout;
  if (keeps_trying || (!lost.final && has_time)) return connections_.retry_later(lost, now, out);
  Failed failed{Failed::What::unreachable, lost.peer.value, connections_.give_up(lost, now)};
  // If the leader has refused this node, another attempt would be refused too.
  if (lost.final && lost.peer == leader() && !reported_failure_) {
    return end_with({.reason = outcome_of(failed, false).reason, .code = lost.code}, out);
  }
  report_failure(std::move(failed), now, out);
}

void ClusterStateMachine::on_peer_up(NodeId peer, Instant now, Outbox& out) {
  const bool was_unopened = connections_.is_opening_on_demand(peer);
  connections_.on_connected(peer);
  link_monitor_.links().connected(peer);
  detector_.watch(peer, now);
  if (coordinates()) coordinator_->on_up(peer);
  const bool joins_roll_call = was_unopened && link_monitor_.holds_roll_call();
  if (link_monitor_.links().loss_of(peer) || joins_roll_call) {
    Heartbeat heartbeat = next_heartbeat(now);
    heartbeat.roll_call = joins_roll_call;
    out.send(peer, Kind::heartbeat, encode(heartbeat));
  }
  if (phase_ == Phase::joining && peer == leader()) send_join(out);
  report_load_failure(now, out);
  if (phase_ == Phase::connecting) send_ready_if_due(out);
}

void ClusterStateMachine::on_peer_lost(const PeerLost& lost, Instant now, Outbox& out) {
  connections_.on_disconnected(lost.peer);
  std::erase_if(deferred_requests_,
                [&](const auto& entry) { return entry.first.first == lost.peer; });
  detector_.forget(lost.peer);
  if (connections_.awaits_result(lost.peer)) return on_dial_failed(lost, now, out);
  if (coordinates()) coordinator_->on_lost(lost.peer, lost.why, now, out);
  if (tracks_members()) {
    const auto cause = lost.closed ? MemberLinks::Cause::closed : MemberLinks::Cause::broken;
    if (membership_.has(lost.peer)) on_member_lost(lost.peer, cause, lost.why, now, out);
    return review_links(now, out);
  }
  if (coordinates()) return;
  if (phase_ == Phase::joining) {
    if (lost.peer == leader()) connections_.dial(leader(), joining_.leader_address, now, out);
  } else if (phase_ != Phase::idle) {
    report_failure({Failed::What::lost, lost.peer.value, lost.why}, now, out);
  }
}

void ClusterStateMachine::on_call(ClusterCall& call, Instant now, Outbox& out) {
  if (call.op == ClusterOp::fail) {
    auto& fail = static_cast<Fail&>(call);
    const auto what = fail.node_only ? Failed::What::node_only : Failed::What::worker;
    report_failure({what, call.worker.value, fail.text, fail.code}, now, out);
    if (phase_ != Phase::over) out.complete(call);
  } else if (phase_ != Phase::running) {
    out.complete(call, "the job has not started: workers must not make calls before JobStarted");
  } else if (call.op == ClusterOp::begin) {
    auto& begin = static_cast<Begin&>(call);
    begin.log = calls_.log();
    begin.elapsed = coordinates() ? coordinator_->elapsed(now) : status_.elapsed(now);
    out.complete(call);
  } else if (call.op == ClusterOp::next_block) {
    auto& next = static_cast<NextBlock&>(call);
    if (next.fixed) {
      if (next.requests_pause && wants_pause_ && !is_shutting_down())
        calls_.pause_fixed_blocks(next.pass, out);
      return calls_.take_fixed_block(next, status_.leader_status().shutting_down, out);
    }
    next.node_is_leaving = leave_request_ && !leave_request_->whole_job;
    calls_.request_blocks(next, out);
    if (!coordinates()) return;
    if (next.requests_pause) coordinator_->pause();
    if (next.trains) coordinator_->note_training(next.pass);
    coordinator_->on_plan(next.pass, next.plan, now, out);
  } else if (call.op == ClusterOp::reduce) {
    add_to_sum(calls_.reduce(static_cast<Reduce&>(call), out), now, out);
  } else if (call.op == ClusterOp::admit) {
    if (coordinates()) coordinator_->admit(now, out);
  } else if (call.op == ClusterOp::stop) {
    on_leave_requested({.whole_job = true}, out);
    out.complete(call);
  } else if (call.op == ClusterOp::defer_rebalancing) {
    rebalancing_.deferrals += static_cast<DeferRebalancing&>(call).begins ? 1 : -1;
    out.complete(call);
  } else {
    calls_.finish(call, out);
  }
}

void ClusterStateMachine::on_notice(const Notice& notice, Instant now, Outbox& out) {
  if (std::holds_alternative<RebalanceReady>(notice)) rebalancing_.wanted = true;
  const auto* ready = std::get_if<StateReady>(&notice);
  // A second StateReady means that the leaving nodes are no longer needed.
  if (ready && readiness_.sent) return out.send(leader(), Kind::ready, encode(Ready{}));
  if (ready && phase_ == Phase::connecting) {
    ++readiness_.state_machines;
    rebalancing_.is_expected |= ready->will_rebalance;
    readiness_.message.rows += ready->rows;
    readiness_.message.needs_leaving_nodes |= ready->needs_leaving_nodes;
    return send_ready_if_due(out);
  }
  // Another state machine of this node has ended the job. The other nodes must learn why.
  const auto* outcome = std::get_if<JobOver>(&notice);
  if (!outcome) return;
  if (!outcome->ok) {
    report_failure({Failed::What::worker, kNoWorker.value, outcome->reason, outcome->code}, now,
                   out);
  }
  phase_ = Phase::over;
  calls_.drop_pending();
}

void ClusterStateMachine::on_message(const Envelope& message, Instant now, Outbox& out) {
  if (is_bound_to_membership(message.kind) && message.generation != membership_.generation) {
    if (message.generation > membership_.generation &&
        future_messages_.size() < kMaxFutureMessages) {
      future_messages_.push_back(message);
    } else {
      out.log(Level::debug,
              "dropped a message of another generation from " + name_of(message.from));
    }
    return;
  }
  const bool is_part_of_child = message.kind == Kind::reduce_part && leader() != options_.self;
  if (is_for_coordinator(message.kind) && !is_part_of_child) {
    const bool is_request = message.kind == Kind::join || message.kind == Kind::ask_leave;
    if (coordinates()) {
      coordinator_->on_message(message, now, out);
    } else if (is_request && options_.sabotage != ClusterSabotage::drops_early_requests) {
      deferred_requests_.insert_or_assign({message.from, message.kind}, message);
    }
    return;
  }
  bool valid = false;
  if (message.kind == Kind::heartbeat && message.body.empty()) {
    // The network layer generates an empty heartbeat while other bytes arrive from the peer,
    // because the real heartbeat may be queued behind them.
    valid = true;
    if (auto line = detector_.heard(message.from, now))
      out.log(silence_levels_[message.from], *line);
  } else if (message.kind == Kind::heartbeat) {
    auto heartbeat = try_decode<Heartbeat>(message.body);
    valid = heartbeat.has_value();
    if (valid) on_heartbeat(message.from, message.generation, std::move(*heartbeat), now, out);
  } else if (message.kind == Kind::blocks_done) {
    const auto done = try_decode<BlocksDone>(message.body);
    valid = done.has_value();
    if (valid && options_.sabotage != ClusterSabotage::successor_ignores_blocks)
      calls_.on_blocks_done(*done);
    if (valid && coordinates()) coordinator_->on_blocks_done(*done, now, out);
  } else if (message.kind == Kind::probe) {
    return out.send(message.from, Kind::probe_echo, message.body);
  } else if (message.kind == Kind::probe_echo) {
    return report_link(probe_.on_echo(message, now, out), out);
  } else if (message.kind == Kind::standby) {  // possibly from an earlier leader
    const auto standby = try_decode<Standby>(message.body);
    valid = joining_.is_standby = standby.has_value();
    if (valid) report_standby(standby->reason);
  } else if (options_.survives_failures &&
             (message.kind == Kind::membership || message.kind == Kind::proposal)) {
    valid = on_relayed_membership(message, now, out);
  } else if (is_part_of_child) {
    valid = on_part_of_child(message, now, out);
  } else if (message.kind == Kind::reduce_sum) {
    valid = on_sum(message, out);
  } else if (message.from == leader() || (message.kind == Kind::end && may_end(message.from))) {
    valid = on_leader_message(message, now, out);
  }
  if (!valid) {
    report_failure({Failed::What::invalid_message, message.from.value, "an invalid message"}, now,
                   out);
  }
}

bool ClusterStateMachine::on_part_of_child(const Envelope& message, Instant now, Outbox& out) {
  auto part = try_decode<ReducePart>(message.body);
  if (!part || !sum_tree_.expects(message.from, *part)) return false;
  add_to_sum(std::move(*part), now, out);
  return true;
}

void ClusterStateMachine::report_link(const std::optional<LinkMeasured>& measured, Outbox& out) {
  if (measured) out.send(leader(), Kind::link_measured, encode(*measured));
}

void ClusterStateMachine::add_to_sum(ReducePart part, Instant now, Outbox& out) {
  const std::string error = sum_tree_.add(std::move(part), out);
  if (!error.empty()) report_failure({Failed::What::worker, kNoWorker.value, error}, now, out);
}

bool ClusterStateMachine::on_sum(const Envelope& message, Outbox& out) {
  const auto sum = try_decode<ReduceSum>(message.body);
  if (!sum || message.from != sum_tree_.parent()) return false;
  sum_tree_.pass_down(sum->round, message.body, out);
  calls_.on_reduce_sum(*sum, out);
  return true;
}

bool ClusterStateMachine::on_leader_message(const Envelope& message, Instant now, Outbox& out) {
  switch (message.kind) {
    case Kind::membership: {
      auto membership = try_decode<Membership>(message.body);
      if (!membership || membership->nodes() > max_nodes(options_)) return false;
      on_membership(std::move(*membership), now, out);
      return true;
    }
    case Kind::start: {
      const auto decoded = try_decode<Start>(message.body);
      if (decoded && (phase_ == Phase::connecting || phase_ == Phase::running))
        start(*decoded, now, out);
      return decoded.has_value();
    }
    case Kind::end: {
      const auto end = try_decode<End>(message.body);
      if (end) on_end(*end, message.from, out);
      return end.has_value();
    }
    case Kind::measure_link: {
      const auto order = try_decode<LinkMeasured>(message.body);
      if (!order || order->peer.value >= max_nodes(options_)) return false;
      open_link(order->peer, now, out);
      probe_.begin(order->peer, now, out);
      return true;
    }
    case Kind::give_block: {
      const auto give = try_decode<GiveBlock>(message.body);
      if (give) calls_.on_give_block(*give, out);
      return give.has_value();
    }
    default:
      return false;
  }
}

}  // namespace hemiola
