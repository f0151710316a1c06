// How the cluster state machine reacts to failed links in a job that survives failures.

#include <utility>

#include "hemiola/cluster/failures/verdict.h"
#include "hemiola/cluster/log_text.h"
#include "hemiola/cluster/state_machine.h"

namespace hemiola {
namespace {

// After this time, all nodes have noticed that the job cannot continue.
constexpr Duration kWaitBeforeReportingBlocked = seconds(3);
// How long a node that has received SIGTERM waits in a blocked job before it exits. Cluster
// schedulers usually allow 30 seconds.
constexpr Duration kPatienceWhenPreempted = seconds(15);

}  // namespace

bool ClusterStateMachine::tracks_members() const {
  return options_.survives_failures && !membership_.members.empty() && phase_ != Phase::over;
}

// Of the two nodes, the one with the higher number reconnects. If the link was opened on demand,
// that node may not know that the link is needed, so both try.
void ClusterStateMachine::on_member_lost(NodeId peer, MemberLinks::Cause cause,
                                         const std::string& why, Instant now, Outbox& out) {
  link_monitor_.links().lose(peer, cause, why, now);
  const bool on_demand =
      opens_on_demand(membership_, heartbeat_plan_.is_large(membership_), options_.self, peer);
  if (peer < options_.self || on_demand) redial_member(peer, now, out);
}

void ClusterStateMachine::redial_member(NodeId peer, Instant now, Outbox& out) {
  if (connections_.is_connected(peer) || connections_.is_dialling(peer)) return;
  connections_.dial(peer, membership_.participant(*membership_.position_of(peer)).address, now,
                    out);
}

void ClusterStateMachine::on_link_report(NodeId from, Generation generation,
                                         const Heartbeat& heartbeat, Instant now, Outbox& out) {
  if (!membership_.has(from, heartbeat.instance)) {
    on_member_lost(from, MemberLinks::Cause::replaced, "another process has taken its place", now,
                   out);
    return review_links(now, out);
  }
  // A peer under another membership may have removed this node, so hearing it proves nothing.
  const bool restored = generation == membership_.generation && connections_.is_connected(from) &&
                        link_monitor_.links().restore(from);
  if (restored && from == leader()) {
    // Resend these messages. If the link broke before that node became the leader, it does not know
    // that it has missed them.
    if (phase_ == Phase::connecting && readiness_.sent) {
      out.send(from, Kind::ready, encode(readiness_.message));
    }
    if (leave_request_) send_leave_request(out);
  }
  if (link_monitor_.take_report(from, generation, heartbeat)) review_links(now, out);
}

void ClusterStateMachine::review_links(Instant now, Outbox& out) {
  if (!tracks_members() || (coordinates() && coordinator_->is_ending())) return;
  const MemberLinks& links = link_monitor_.links();
  // Open all links when the leader has failed, because choosing its successor requires that the
  // nodes know which of the others they can reach.
  if (!links.unopened().empty() && links.has_failed(leader(), now)) open_all_links(now, out);
  const LinkMonitor::Review review = link_monitor_.review(now);
  if (!review.any_failed || link_monitor_.most_senior_reachable() != options_.self) {
    if (link_monitor_.holds_roll_call()) end_roll_call(now, out);
    if (!review.changed.empty()) announce_links(review.changed, now, out);
    return;
  }
  // A leaving node that has discarded its log must not take over, because it would remove the only
  // nodes that may still have the model.
  if (membership_.leaves(options_.self) && !calls_.knows_of_work()) return end_after_leaving(out);
  if (!link_monitor_.holds_roll_call() || !review.changed.empty()) {
    link_monitor_.begin_round(status_.next_heartbeat_number(), review.any_recovered, now);
    if (coordinates()) coordinator_->hold_membership();
    send_heartbeats(now, out);
  }
  if (const auto survivors = link_monitor_.decide(review.own, holding(), now)) {
    act_on_roll_call(*survivors, review.own, now, out);
  }
}

Holding ClusterStateMachine::holding() const {
  if (!membership_.begun && phase_ != Phase::running) return Holding::share;
  if (!calls_.knows_of_work() || node_.lacks_model())
    return membership_.begun ? Holding::nothing : Holding::share;
  return node_.spreads_rows() ? Holding::share : Holding::everything;
}

// Informs the nodes that must know at once: the peers whose links have changed, and the node that
// holds the roll call. All others learn it from the next regular heartbeat.
void ClusterStateMachine::announce_links(std::set<NodeId> changed, Instant now, Outbox& out) {
  changed.insert(link_monitor_.most_senior_reachable());
  const Bytes body = encode(next_heartbeat(now));
  for (const NodeId peer : changed) {
    if (connections_.is_connected(peer)) out.send(peer, Kind::heartbeat, body);
  }
}

// All links work again, or a more senior node can be reached again.
void ClusterStateMachine::end_roll_call(Instant now, Outbox& out) {
  link_monitor_.end_roll_call();
  if (leader() == options_.self) return coordinator_->exclude({}, now, out);
  coordinator_.reset();
}

void ClusterStateMachine::act_on_roll_call(const Survivors& survivors, const LinkReport& own,
                                           Instant now, Outbox& out) {
  // After a proposal only a new membership lets the job go on, even if the links recover. So a
  // minority makes none that cannot be stored.
  if (!survivors.may_continue() || (!survivors.has_quorum() && !can_store())) {
    if (coordinates()) coordinator_->hold_membership();
    return;
  }
  // If this node is among those to be removed, it proposes its own removal. It must not simply
  // exit, because the store may accept a competing proposal that keeps it as a member.
  if (!coordinates()) {
    Membership current = membership_;
    current.begun = current.begun || calls_.knows_of_work();
    coordinator_.emplace(options_, accounts_);
    coordinator_->take_over(current, status_.elapsed(now), now);
  }
  coordinator_->exclude(link_monitor_.reasons_for(survivors, own), now, out);
}

// Why failed members cannot be removed; empty if they can, or if there are none.
std::string ClusterStateMachine::why_blocked(Instant now) const {
  auto lost_node = coordinates() ? coordinator_->first_removed() : std::nullopt;
  if (!lost_node) lost_node = link_monitor_.links().first_lost();
  if (lost_node && !can_store()) {
    return name_of(*lost_node) + " is lost and the membership store has not answered for " +
           text_of(now - *store_.unreachable_since());
  }
  if (coordinates() && coordinator_->is_admitting() && !can_store()) {
    return "a node is being admitted and the membership store has not answered for " +
           text_of(now - *store_.unreachable_since());
  }
  return link_monitor_.why_cut_off(now);
}

// A blocked job must wait, because the missing nodes may still be training behind a partition.
void ClusterStateMachine::wait_while_blocked(Instant now, Outbox& out) {
  if (!tracks_members()) return;
  const std::set<NodeId>& failed_peers = link_monitor_.failed_peers();
  if (store_.belongs_to_other_run() && !failed_peers.empty()) {
    return end_with({.reason = name_of(*failed_peers.begin()) +
                               " is lost, and the membership store belongs to another run",
                     .fenced = true},
                    out);
  }
  const std::string why = why_blocked(now);
  if (why.empty()) return blocked_.reset();
  if (!blocked_) {
    blocked_ = Blocked{now, calls_.log()};
    blocked_->log->history().resumed_at = status_.elapsed(now);
  }
  const Duration waited = now - blocked_->since;
  if (waited < kWaitBeforeReportingBlocked) return;
  // A peer that should dial this node may have been replaced by a process that does not know this
  // node. Reaching the new process proves that the old one has ended, which may give this node a
  // quorum.
  for (const NodeId peer : failed_peers) {
    if (membership_.has(peer)) redial_member(peer, now, out);
  }
  if (auto log = std::exchange(blocked_->log, std::nullopt)) {
    out.log(coordinates() || link_monitor_.holds_roll_call() ? Level::warning : Level::info,
            why + ": the job is paused and waits up to " + text_of(options_.patience) +
                " (cluster.patience_s)");
    if (phase_ != Phase::running) return;
    blocked_job_ = {membership_, {}, std::move(*log)};
    for (const Member& m : membership_.members) {
      const bool reachable = connections_.is_connected(m.node) && !failed_peers.contains(m.node);
      const bool removed = coordinates() && coordinator_->has_removed(m.node);
      blocked_job_->lost.push_back(m.node != options_.self && (removed || !reachable));
    }
  } else if (waited >= options_.patience || (leave_request_ && leave_request_->whole_job)) {
    end_with({.reason = kCutOff + why, .early = true, .code = ErrorCode::cut_off}, out);
  } else if (leave_request_ && !leave_request_->may_wait && waited >= kPatienceWhenPreempted) {
    end_with({.reason = name_of(options_.self) + " cannot leave gracefully: " + why,
              .fenced = true,
              .code = ErrorCode::cut_off},
             out);
  }
}

}  // namespace hemiola
