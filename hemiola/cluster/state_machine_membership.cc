// How the cluster state machine joins the job and moves from one membership to the next.

#include <fmt/format.h>

#include <utility>

#include "hemiola/cluster/log_text.h"
#include "hemiola/cluster/state_machine.h"

namespace hemiola {
namespace {

// How long a node that cannot load its data tries to reach the leader.
constexpr Duration kWaitToReportLoadFailure = seconds(5);

}  // namespace

void ClusterStateMachine::join_through(NodeId leader, const std::string& address, Instant now,
                                       Outbox& out) {
  if (joining_.leader != leader) connections_.stop_dialling(joining_.leader);
  joining_.leader = leader;
  joining_.leader_address = address;
  out.notify(JoiningThrough{leader});
  if (leader == options_.self) {
    coordinator_->begin(now);
    send_join(out);
  } else if (connections_.is_connected(leader)) {
    send_join(out);
  } else {
    connections_.dial(leader, address, now, out);
  }
}

// A machine that loses power does not close its connections. If the leader was the last member, no
// successor will admit this node, so only a new attempt to connect can end the wait.
void ClusterStateMachine::redial_leader_if_gone(Instant now, Outbox& out) {
  if (now - detector_.last_heard(leader()).value_or(now) < options_.join_timeout) return;
  connections_.on_disconnected(leader());
  detector_.forget(leader());
  out.hangups.push_back(leader());
  connections_.dial(leader(), joining_.leader_address, now, out);
}

void ClusterStateMachine::send_join(Outbox& out) {
  joining_.requested = true;
  Join join;
  join.rank = options_.self;
  join.nodes = options_.nodes;
  join.workers = options_.workers;
  join.instance = options_.instance;
  join.address = options_.address;
  join.domain = options_.domain;
  join.is_launchers = options_.is_launchers;
  join.restored_routes = restored_routes();
  join.job_summary = options_.job_summary;
  join.is_loading_data = joining_.is_loading_data;
  join.data = data_;
  join.waits_for_others = joining_.waits_for_others;
  out.send(leader(), Kind::join, encode(join));
}

// The leader logs the waits of a job that has not begun, and those after a change of the members.
void ClusterStateMachine::log_wait_to_join(Instant now, Outbox& out) {
  if (phase_ != Phase::joining || coordinates() || joining_.is_standby) return;
  const bool replaces_leader = leader() == options_.self;
  if (!replaces_leader && (joining_.members == 0 || !connections_.is_connected(leader()))) return;
  if (joining_.is_loading_data) return;
  const Duration waited = now - std::max(joining_.waiting_since, joining_.prepared_at);
  if (waited < options_.log_wait || std::exchange(joining_.is_wait_logged, true)) return;
  const std::string self = name_of(options_.self);
  out.log(Level::warning,
          replaces_leader
              ? fmt::format("waiting {} for the other nodes or the membership store to drop the "
                            "earlier process of {}",
                            text_of(waited), self)
              : fmt::format("{} has waited {} to be admitted; that happens between two steps, so a "
                            "long step, a compilation or an evaluation delays it",
                            self, text_of(waited)));
}

void ClusterStateMachine::on_prepared(const Prepared& prepared, Instant now, Outbox& out) {
  // A node that has failed may still send a Join, on which the leader must not admit it.
  if (prepared.error.empty()) joining_.is_loading_data = false;
  joining_.prepared_at = now;
  data_ = {prepared.digest, prepared.examples, prepared.state_machines, prepared.fingerprints,
           declarations_};
  if (!prepared.error.empty()) {
    load_failure_ = {{Failed::What::worker, kNoWorker.value, prepared.error, prepared.code},
                     now + kWaitToReportLoadFailure};
    return report_load_failure(now, out);
  }
  if (options_.has_steps) hang_detector_.warm_up = now - joining_.waiting_since;
  const Duration took = options_.age_of_process + (now - joining_.waiting_since);
  joining_.waits_for_others = wait_for_others(took, prepared.least_wait_for_others);
  const bool reaches_leader = coordinates() || connections_.is_connected(leader());
  if (joining_.requested && reaches_leader) send_join(out);
}

void ClusterStateMachine::on_membership(Membership membership, Instant now, Outbox& out) {
  const bool included = membership.has(options_.self, options_.instance);
  // Two memberships have the same generation only if the store lost one and the job began again.
  const bool is_outdated = membership.generation < membership_.generation ||
                           (membership.generation == membership_.generation && included);
  if (is_outdated || (next_membership_ && membership.generation <= next_membership_->generation))
    return;
  if (!included) {
    if (phase_ == Phase::joining) return;
    const bool leaves_before_training = leave_request_ && !membership_.begun && !workers_run_;
    if (leaves_before_training || membership_.leaves(options_.self)) return end_after_leaving(out);
    if (reported_failure_) return end_with(outcome_of(reported_failure_->failed, true), out);
    return end_with(
        {.reason = fmt::format("{} was removed from the job while it was not responding "
                               "(generation {}): its work since the removal is discarded",
                               name_of(options_.self), membership.generation.value),
         .fenced = true},
        out);
  }
  if (phase_ != Phase::stopping_workers) changed_at_ = now;
  if (!workers_run_) return adopt(std::move(membership), now, out);
  next_membership_ = std::move(membership);
  if (phase_ == Phase::stopping_workers) return;
  phase_ = Phase::stopping_workers;
  calls_.drop_pending();
  out.notify(StopWorkers{});
}

// Makes `membership` the current one. REQUIRES: no worker runs.
void ClusterStateMachine::adopt(Membership membership, Instant now, Outbox& out) {
  const Duration elapsed = status_.elapsed(now);
  for (size_t i = 0; i < membership_.participants(); ++i) {
    const NodeId node = membership_.participant(i).node;
    if (membership.has(node) || node == options_.self) continue;
    // The connection may already belong to a process that wants to take the node's place.
    if (coordinates() && coordinator_->wants_to_join(node)) continue;
    connections_.on_disconnected(node);
    connections_.stop_dialling(node);
    detector_.forget(node);
    out.hangups.push_back(node);
  }
  link_monitor_.change_membership(membership, connections_.connected(),
                                  heartbeat_plan_.is_large(membership), now);
  membership_ = std::move(membership);
  accounts_.on_membership(membership_, now);
  calls_.on_membership_changed();
  sum_tree_ = SumTree(options_.self, membership_);
  phase_ = Phase::connecting;
  readiness_ = {};
  rebalancing_ = {};
  heartbeat_plan_.end_alert();
  connect_to_members(now, out);
  if (leader() == options_.self) {
    if (!coordinator_) coordinator_.emplace(options_, accounts_);
    coordinator_->lead(membership_, elapsed, changed_at_, now, out);
  } else {
    coordinator_.reset();
  }
  for (Envelope& message : std::exchange(future_messages_, {})) on_message(message, now, out);
  if (leave_request_) send_leave_request(out);
  if (phase_ == Phase::over) return;
  send_ready_if_due(out);
  review_links(now, out);
}

// Announces the new membership within the node, and dials the links that are needed at once.
void ClusterStateMachine::connect_to_members(Instant now, Outbox& out) {
  MemberLinks& links = link_monitor_.links();
  MembershipChanged changed{membership_};
  for (size_t i = 0; i < membership_.participants(); ++i) {
    const Member& m = membership_.participant(i);
    if (m.node == options_.self || connections_.is_connected(m.node)) continue;
    const bool is_dialling = connections_.is_dialling(m.node);
    if (links.unopened().contains(m.node)) {
      changed.unopened_links.push_back(m.node);
      if (is_dialling) open_link(m.node, now, out);
      continue;
    }
    // Of two nodes, the one with the higher number makes the connection. The address is compared
    // because a new process may have replaced the one that this node is still dialling.
    if ((m.node < options_.self || is_dialling) && !connections_.is_dialling(m.node, m.address)) {
      connections_.dial(m.node, m.address, now, out);
    }
  }
  out.notify(std::move(changed));
}

// A member has been listening at its address since before it asked to join, so a refused connection
// shows that its process has ended.
void ClusterStateMachine::open_link(NodeId peer, Instant now, Outbox& out) {
  if (!link_monitor_.links().unopened().contains(peer)) return;
  link_monitor_.links().begin_opening(peer, now);
  const Member& member = membership_.participant(*membership_.position_of(peer));
  connections_.dial(peer, member.address, now, out, /*has_listened=*/true);
}

void ClusterStateMachine::open_all_links(Instant now, Outbox& out) {
  const std::set<NodeId>& unopened = link_monitor_.links().unopened();
  while (!unopened.empty()) open_link(*unopened.begin(), now, out);
}

// A node is ready when it has the links that it needs, and its state.
void ClusterStateMachine::send_ready_if_due(Outbox& out) {
  for (size_t i = 0; i < membership_.participants(); ++i) {
    const NodeId node = membership_.participant(i).node;
    if (node == options_.self || link_monitor_.links().unopened().contains(node)) continue;
    if (!connections_.is_connected(node)) return;
  }
  if (!std::exchange(readiness_.connected, true)) out.notify(Connected{});
  const uint64_t needed = data_.state_machines > 0 ? data_.state_machines : options_.state_machines;
  const bool has_state = readiness_.state_machines >= needed;
  if (readiness_.sent || !has_state) return;
  readiness_.sent = true;
  readiness_.message.progress_log = calls_.log();
  readiness_.message.blocks_reassigned = calls_.unfinished_blocks();
  readiness_.message.data = data_;
  if (coordinates()) readiness_.message.data.declarations = declarations_;
  out.send(leader(), Kind::ready, encode(readiness_.message));
}

// If members still need the state of leaving nodes, Start arrives a second time when those nodes
// may exit.
void ClusterStateMachine::start(const Start& start, Instant now, Outbox& out) {
  const bool leaves = membership_.leaves(options_.self);
  if (!start.needs_leaving_nodes) {
    if (leaves) return end_after_leaving(out);
    for (const Member& m : std::exchange(membership_.leaving, {})) {
      link_monitor_.links().forget(m.node);
      connections_.stop_dialling(m.node);
      detector_.forget(m.node);
    }
    // Without the leaving nodes the job may be a small one, which relies on having all its links.
    if (!heartbeat_plan_.is_large(membership_)) open_all_links(now, out);
  }
  if (std::exchange(phase_, Phase::running) == Phase::running) return;
  data_.declarations.clear();  // they are long, and the leader has accepted them
  link_monitor_.links().begin_work(membership_);
  if (leaves) return calls_.discard_log();
  workers_run_ = true;
  calls_.start_work(start.progress_log);
  if (coordinates()) coordinator_->work_has_begun();
  out.notify(JobStarted{});
}

void ClusterStateMachine::rebalance_if_due(Instant now, Outbox& out) {
  if (!rebalancing_.wanted || rebalancing_.deferrals > 0) return;
  if (phase_ != Phase::running || !coordinates() || !options_.survives_failures) return;
  if (!can_store() || store_.belongs_to_other_run()) return;
  coordinator_->rebalance(now, out);
}

void ClusterStateMachine::on_stored(const Membership& membership, Instant now, Outbox& out) {
  store_.on_answer(out);
  const bool is_none = membership.generation == Generation{0};
  if (phase_ != Phase::joining) {
    // If the job has begun again in a store that lost the membership, that must not be overwritten.
    const bool is_ours = is_none || membership_.shares_process_with(membership);
    const bool is_older = membership.generation < membership_.generation;
    store_.set_belongs_to_other_run(!is_ours && is_older);
    if (is_ours && is_older) restore_membership(membership.generation, out);
    return on_membership(membership, now, out);
  }
  if (is_none) {
    if (!store_.has_seen_membership()) return form_first_membership(membership.members, now, out);
    return store_.on_membership_absent(now);  // running nodes may be about to store it again
  }
  store_.on_membership_present();
  if (membership.rank_of(options_.self) && membership.has(options_.self, options_.instance)) {
    return on_membership(membership, now, out);  // this node has been admitted
  }
  coordinator_.reset();
  joining_.members = membership.nodes();
  // If an earlier process of this node is the leader, its successor will admit this one.
  const Member& first = membership.members[0];
  if (first.node != options_.self) join_through(first.node, first.address, now, out);
}

std::optional<NodeId> ClusterStateMachine::relay_to_store() const {
  if (!store_.unreachable_since()) return std::nullopt;
  for (const Member& m : membership_.members) {
    if (store_.access_of(m.node) == StoreAccess::direct && connections_.is_connected(m.node) &&
        !link_monitor_.failed_peers().contains(m.node))
      return m.node;
  }
  return std::nullopt;
}

bool ClusterStateMachine::on_relayed_membership(const Envelope& message, Instant now, Outbox& out) {
  auto membership = try_decode<Membership>(message.body);
  if (!membership || membership->nodes() > max_nodes(options_)) return false;
  if (!membership_.has(message.from)) return true;
  // A proposal is never passed on twice, because its sender repeats it.
  if (message.kind == Kind::proposal && !store_.unreachable_since())
    out.proposals.push_back({Generation{membership->generation.value - 1}, *membership});
  if (message.kind == Kind::membership && store_.unreachable_since())
    on_membership(std::move(*membership), now, out);
  return true;
}

// The store has no membership, so the nodes that are present form one. A founder that has been
// replaced may still make a proposal, but the store takes only one.
void ClusterStateMachine::form_first_membership(std::vector<Member> started, Instant now,
                                                Outbox& out) {
  store_.clear_absence();
  joining_.members = 0;
  const Member founder = started.empty() ? Member{NodeId{0}, options_.rendezvous} : started[0];
  const bool is_known =
      founder.node == joining_.leader && founder.address == joining_.leader_address;
  if (founder.node != options_.self) coordinator_.reset();
  if (founder.node == options_.self && !coordinator_) coordinator_.emplace(options_, accounts_);
  // A founder that was replaced for a moment has forgotten who had asked to join.
  if (!is_known || started.empty() || connections_.is_connected(founder.node))
    join_through(founder.node, founder.address, now, out);
  if (!coordinates()) return;
  out.notify(JoiningThrough{options_.self, started});
  coordinator_->expect(std::move(started), now, out);
}

// The store has lost the membership, or has gone back to the older generation `stored`. The leader
// stores it again; if the leader has failed, any node does.
void ClusterStateMachine::restore_membership(Generation stored, Outbox& out) {
  Membership restored = next_membership_ ? *next_membership_ : membership_;
  const NodeId first = restored.members[0].node;
  const bool leads = first == options_.self;
  if (!leads && !coordinates() && !link_monitor_.links().loss_of(first)) return;
  out.log(leads ? Level::warning : Level::debug,
          "the membership store has lost the membership: storing it again");
  restored.generation =
      store_.next_restore_generation(options_.self, max_nodes(options_), restored.generation);
  restored.begun = restored.begun || calls_.knows_of_work();
  out.proposals.push_back({stored, std::move(restored)});
}

}  // namespace hemiola
