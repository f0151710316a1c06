// How the cluster machine reacts to failed links in a job that survives lost nodes: it reports
// them, holds the roll call if it is the most senior node that it can reach, and waits while no
// membership can be formed.

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "hemiola/cluster/state_machine.h"
#include "hemiola/cluster/verdict.h"
#include "hemiola/cluster/why.h"

namespace hemiola {
namespace {

// By then all nodes have noticed that the job cannot continue.
constexpr Duration kUntilStranded = seconds(3);
// For a node that has got SIGTERM. Schedulers usually allow 30 seconds.
constexpr Duration kPatienceWhenPreempted = seconds(15);

std::set<NodeId> failed_peers(const LinkReport& report, const Membership& membership) {
  std::set<NodeId> peers;
  for (const LinkState& link : report) {
    if (link.worst() == Reception::failed && membership.has(link.peer)) peers.insert(link.peer);
  }
  return peers;
}

}  // namespace

bool ClusterStateMachine::tracks_members() const {
  return options_.goes_on && !membership_.members.empty() && phase_ != Phase::over;
}

// The node with the higher number makes the connection again.
void ClusterStateMachine::member_lost(NodeId peer, MemberLinks::Cause cause, const std::string& why,
                                      Instant now, Outbox& out) {
  members_.lose(peer, cause, why, now);
  if (peer < options_.self && !links_.contains(peer) && !dials_.contains(peer)) {
    dial(peer, membership_.party(*membership_.seat_of(peer)).address, now, out);
  }
}

void ClusterStateMachine::take_link_report(NodeId from, Generation generation, Heartbeat& heartbeat,
                                           Instant now, Outbox& out) {
  if (!membership_.has(from, heartbeat.instance)) {
    member_lost(from, MemberLinks::Cause::replaced, "another process has taken its place", now,
                out);
    return review_links(now, out);
  }
  // A peer under another membership may have removed this node, so hearing it proves nothing.
  const bool restored =
      generation == membership_.generation && links_.contains(from) && members_.restore(from);
  if (restored && from == leader()) {
    // The leader may not have led yet when the link broke. Then it does not know what it has
    // missed.
    if (phase_ == Phase::connecting && ready_sent_) out.send(from, Kind::ready, ready_.encode());
    if (leave_asked_) ask_leave(out);
  }
  // The peer may not know all members of this view, so its silence about a link means nothing.
  for (size_t i = 0; generation != membership_.generation && i < membership_.parties(); ++i) {
    const NodeId node = membership_.party(i).node;
    const bool listed = state_in(heartbeat.links, node).worst() != Reception::good;
    if (!listed && node != from && node != options_.self) {
      heartbeat.links.push_back({node, Reception::connecting});
    }
  }
  const bool has_failed = members_.loss_of(from) != nullptr ||
                          state_in(heartbeat.links, options_.self).inbound == Reception::failed;
  members_.take_report(from, std::move(heartbeat.links));
  if (roll_call_) roll_call_->take_answer(from, heartbeat.answers);
  // A review takes time for every member, so most nodes skip it unless their own link has changed.
  const bool may_have_to_act = !members_.all_good() && most_senior_reachable() == options_.self;
  if (roll_call_ || may_have_to_act || has_failed != failed_links_.contains(from)) {
    review_links(now, out);
  }
}

// Called whenever something may have changed about the links between members.
void ClusterStateMachine::review_links(Instant now, Outbox& out) {
  if (!tracks_members() || (coordinates() && coordinator_->is_ending())) return;
  const LinkReport own = members_.report(membership_, now);
  const std::set<NodeId> failed_before =
      std::exchange(failed_links_, failed_peers(own, membership_));
  const bool changed = failed_links_ != failed_before;
  const bool any_failed =
      !failed_links_.empty() || std::ranges::any_of(members_.peer_reports(), [&](const auto& at) {
        return !failed_peers(at.second, membership_).empty();
      });
  const bool can_lead = leader() == options_.self || options_.keeper == MembershipStorage::store;
  if (!any_failed || !can_lead || most_senior_reachable() != options_.self) {
    if (roll_call_) end_roll_call(now, out);
    if (changed) announce_links(failed_before, now, out);
    if (can_lead || state_in(own, leader()).inbound != Reception::failed) return;
    const std::string why = members_.loss_of(leader())->why +
                            "; it kept the membership (set cluster.etcd to survive this)";
    return report({Failed::What::lost, leader().value, why}, now, out);
  }
  // A leaving node that has fallen behind would depose the only ones who may still have the model.
  if (membership_.leaves(options_.self) && progress_log_.history().empty()) return left(out);
  if (!roll_call_ || changed) {
    if (!roll_call_) roll_call_.emplace(options_, membership_, members_);
    roll_call_->begin_round(beats_ + 1, !std::ranges::includes(failed_links_, failed_before), now);
    if (coordinates()) coordinator_->hold_membership();
    beat(now, out);
  }
  const bool has_state = !membership_.begun || !progress_log_.history().empty();
  if (const auto survivors = roll_call_->decide(own, has_state, now)) {
    act_on_roll_call(*survivors, own, now, out);
  }
}

// This node itself, if it reaches nobody who comes before it in the membership.
NodeId ClusterStateMachine::most_senior_reachable() const {
  size_t first = 0;
  while (failed_links_.contains(membership_.party(first).node)) ++first;
  return membership_.party(first).node;
}

// Tells the nodes that must know at once: the one that holds the roll call, and the peers whose
// links have changed. All others learn it from the next regular heartbeat.
void ClusterStateMachine::announce_links(const std::set<NodeId>& failed_before, Instant now,
                                         Outbox& out) {
  std::set<NodeId> concerned{most_senior_reachable()};
  std::ranges::set_symmetric_difference(failed_links_, failed_before,
                                        std::inserter(concerned, concerned.end()));
  const Bytes body = next_heartbeat(now).encode();
  for (const NodeId peer : concerned) {
    if (links_.contains(peer)) out.send(peer, Kind::heartbeat, body);
  }
}

// All links work again, or a more senior node can be reached again.
void ClusterStateMachine::end_roll_call(Instant now, Outbox& out) {
  roll_call_.reset();
  no_quorum_.clear();
  if (leader() == options_.self) return coordinator_->exclude({}, now, out);
  coordinator_.reset();
}

void ClusterStateMachine::act_on_roll_call(const Survivors& survivors, const LinkReport& own,
                                           Instant now, Outbox& out) {
  no_quorum_.clear();
  if (!survivors.has_quorum()) {
    const std::vector<NodeId> missing(survivors.removed.begin(), survivors.removed.end());
    no_quorum_ = names_of(missing) + " cannot be reached, which leaves fewer than half of the " +
                 std::to_string(survivors.possibly_running) + " members";
    if (!coordinates()) return;
    coordinator_->hold_membership();
    // The nodes that have lost this leader have ended, so there is nothing to wait for.
    if (options_.keeper == MembershipStorage::leader)
      coordinator_->give_up(kCutOff + no_quorum_, now, out, ErrorCode::cut_off);
    return;
  }
  // If this node is among the removed ones, it proposes that too. It must not simply exit, because
  // the store may accept another proposal, which counts on it.
  if (!coordinates()) {
    Membership led = membership_;
    led.begun = led.begun || !progress_log_.history().empty();
    coordinator_.emplace(options_);
    coordinator_->succeed(led, elapsed(now), now);
  }
  std::map<NodeId, std::string> reasons;
  for (const NodeId node : survivors.removed) reasons[node] = why_removed(node, own);
  coordinator_->exclude(reasons, now, out);
}

std::string ClusterStateMachine::why_removed(NodeId node, const LinkReport& own) const {
  if (const MemberLinks::Loss* loss = members_.loss_of(node)) {
    const bool names_the_node = loss->cause == MemberLinks::Cause::silent;
    return names_the_node ? loss->why : name_of(node) + " was lost: " + loss->why;
  }
  if (state_in(own, node).outbound == Reception::failed) {
    return name_of(node) + " was lost: it does not hear " + name_of(options_.self);
  }
  return name_of(node) + " was lost: its link to another node has failed";
}

// Why lost members cannot be removed; empty if they can, or if there are none.
std::string ClusterStateMachine::why_blocked(Instant now) const {
  auto missing = coordinates() ? coordinator_->first_gone() : std::nullopt;
  if (!missing) missing = members_.first_lost();
  if (missing && store_lost_) {
    return name_of(*missing) + " is lost and the membership store has not answered for " +
           text_of(now - *store_lost_);
  }
  if (!no_quorum_.empty() || failed_links_.empty()) return no_quorum_;
  if (!is_in_minority(membership_, members_, members_.report(membership_, now))) return "";
  return name_of(options_.self) + " reaches fewer than half of the members";
}

// Nobody may go on while the job is blocked: the missing nodes may be at work behind a partition.
void ClusterStateMachine::wait_while_blocked(Instant now, Outbox& out) {
  if (!tracks_members()) return;
  if (foreign_ && !failed_links_.empty()) {
    return over({.reason = name_of(*failed_links_.begin()) +
                           " is lost, and the membership store belongs to another run",
                 .fenced = true},
                out);
  }
  const std::string why = why_blocked(now);
  if (why.empty()) return cut_since_.reset();
  if (!cut_since_) {
    cut_since_ = now;
    at_cut_ = progress_log_;
    at_cut_->history().resumed_at = elapsed(now);
  }
  const Duration waited = now - *cut_since_;
  if (waited < kUntilStranded) return;
  if (auto progress_log = std::exchange(at_cut_, std::nullopt)) {
    out.say(coordinates() || roll_call_ ? Level::warning : Level::info,
            why + ": the job pauses, and waits up to " + text_of(options_.patience) +
                " (cluster.patience_s)");
    if (phase_ != Phase::running) return;
    stranded_ = {membership_, {}, std::move(*progress_log)};
    for (const Member& m : membership_.members) {
      const bool linked = links_.contains(m.node) && !failed_links_.contains(m.node);
      const bool gone = coordinates() && coordinator_->known_to_be_gone(m.node);
      stranded_->lost.push_back(m.node != options_.self && (gone || !linked));
    }
  } else if (waited >= options_.patience || (leave_asked_ && leave_asked_->whole_job)) {
    over({.reason = kCutOff + why, .early = true, .code = ErrorCode::cut_off}, out);
  } else if (leave_asked_ && !leave_asked_->may_wait && waited >= kPatienceWhenPreempted) {
    over({.reason = name_of(options_.self) + " cannot leave gracefully: " + why, .fenced = true},
         out);
  }
}

}  // namespace hemiola
