#include "hemiola/cluster/roll_call.h"

#include <algorithm>

namespace hemiola {
namespace {

using LossCause = MemberLinks::Cause;

// Long enough for the other side of a partition to notice the silence of this side and to store its
// own proposal.
constexpr Duration kWaitForOtherSide = seconds(3);
// A pause costs less than lost rows, so a node and the holder of its backups get more time.
constexpr Duration kWaitBeforeLosingRows = seconds(10);

bool was_lost_by(const MemberLinks& links, NodeId member, LossCause cause) {
  const MemberLinks::Loss* loss = links.loss_of(member);
  return loss && loss->cause == cause;
}

// True if a member that cannot be reached has ended, so that it does not count towards the quorum.
// A node that crashes before it has connected closes no connection. It has not trained with this
// node, so it holds nothing that this node lacks, provided that this node `has_state`.
bool is_known_to_have_ended(const MemberLinks& links, NodeId member, bool has_state,
                            bool trusts_closing) {
  return was_lost_by(links, member, LossCause::replaced) ||
         (has_state && was_lost_by(links, member, LossCause::never_connected)) ||
         (trusts_closing && was_lost_by(links, member, LossCause::closed));
}

// Such a link works or has failed after ClusterOptions::connect_patience.
bool has_link_being_opened(const Connectivity& known) {
  return std::ranges::any_of(known.reports, [](const auto& entry) {
    return std::ranges::count(entry.second, Reception::opening, &LinkState::worst) > 0;
  });
}

// True if only the deciding node has lost this one, and others could not test it for lack of a
// link.
bool lacks_second_witness(const Connectivity& known, NodeId node) {
  bool untested = false;
  for (const auto& [reporter, report] : known.reports) {
    const Reception reception = state_in(report, node).worst();
    if (reporter != known.self && reception >= Reception::overdue) return false;
    untested = untested || reception == Reception::opening;
  }
  return untested;
}

}  // namespace

void RollCall::begin_round(uint64_t heartbeat, bool recovered, Instant now) {
  first_heartbeat_ = heartbeat;
  answered_.clear();
  last_choice_.reset();
  if (!recovered) return;
  recovering_ = true;
  changed_ = now;
}

void RollCall::take_answer(NodeId from, uint64_t heartbeat) {
  if (heartbeat >= first_heartbeat_) answered_.insert(from);
}

std::optional<Survivors> RollCall::decide(const LinkReport& own, bool has_state, Instant now) {
  const auto known = gather(own, has_state);
  if (!known) return std::nullopt;
  const Connectivity* before = last_choice_ ? &last_choice_->first : nullptr;
  if (!before || before->reports != known->reports || before->ended != known->ended ||
      before->recent_rings.size() != known->recent_rings.size()) {
    note_failed_links(*known, now);
    last_choice_ = {*known, choose_survivors(membership_, *known)};
  }
  Survivors survivors = last_choice_->second;
  if (options_.sabotage == ClusterSabotage::ignores_quorum) survivors.possibly_running = 0;
  if (!survivors.only_unreachable_removed && has_link_being_opened(*known) &&
      options_.sabotage != ClusterSabotage::never_opens_all) {
    return std::nullopt;
  }
  if (now - changed_ < time_to_wait(survivors, *known, has_state)) return std::nullopt;
  return survivors;
}

// Returns nullopt while some member has neither answered nor failed.
std::optional<Connectivity> RollCall::gather(const LinkReport& own, bool has_state) const {
  const bool leader_stores_membership = options_.membership_storage == MembershipStorage::leader;
  Connectivity known{.self = options_.self, .self_must_stay = leader_stores_membership};
  known.recent_rings = links_.recent_rings();
  known.reports[options_.self] = own;
  for (size_t i = 0; i < membership_.parties(); ++i) {
    const NodeId peer = membership_.party(i).node;
    if (peer == options_.self) continue;
    const LinkState link = state_in(own, peer);
    if (link.worst() != Reception::failed) {
      if (!answered_.contains(peer)) return std::nullopt;
      const auto report = links_.peer_reports().find(peer);
      known.reports[peer] = report == links_.peer_reports().end() ? LinkReport{} : report->second;
      continue;
    }
    // Without a membership store, a node that loses the leader ends. Then the leader was cut off.
    const bool gave_up = leader_stores_membership && link.outbound == Reception::failed;
    if (is_known_to_have_ended(links_, peer, has_state, !gave_up)) known.ended.insert(peer);
  }
  return known;
}

// The links of a healing partition return one by one, and a choice among them would be arbitrary.
void RollCall::note_failed_links(const Connectivity& known, Instant now) {
  std::set<std::pair<NodeId, NodeId>> failed;
  for (const auto& [node, report] : known.reports) {
    for (const LinkState& link : report) {
      if (link.worst() == Reception::failed) failed.insert(std::minmax(node, link.peer));
    }
  }
  const bool any_recovered = std::ranges::any_of(failed_links_, [&](const auto& link) {
    const bool reported = known.reports.contains(link.first) || known.reports.contains(link.second);
    return reported && !failed.contains(link);
  });
  if (any_recovered || !std::ranges::includes(failed_links_, failed)) changed_ = now;
  recovering_ |= any_recovered;
  failed_links_ = std::move(failed);
}

Duration RollCall::time_to_wait(const Survivors& survivors, const Connectivity& known,
                                bool has_state) const {
  const size_t not_replaced = std::ranges::count_if(membership_.members, [&](const Member& m) {
    return !was_lost_by(links_, m.node, LossCause::replaced);
  });
  if (options_.sabotage == ClusterSabotage::ignores_quorum) return {};
  const bool others_could_propose = options_.membership_storage == MembershipStorage::store;
  if (others_could_propose && survivors.has_quorum()) {
    Duration wait;
    if (survivors.waiting_may_save_rows) wait = wait + kWaitBeforeLosingRows;
    if (2 * survivors.staying < not_replaced) wait = wait + kWaitForOtherSide;
    if (!has_state) wait = wait + kWaitForOtherSide;
    if (wait > Duration{}) return wait;
  }
  const bool seen_here = std::ranges::all_of(survivors.removed, [&](NodeId node) {
    return state_in(known.reports.at(known.self), node).inbound == Reception::failed &&
           !lacks_second_witness(known, node);
  });
  const bool clear = survivors.only_unreachable_removed && seen_here && !recovering_ &&
                     !survivors.follows_its_neighbour;
  return clear ? Duration{} : options_.link_patience;
}

bool is_in_minority(const Membership& membership, const MemberLinks& links, const LinkReport& own) {
  std::set<NodeId> unreachable;
  std::set<NodeId> ended;
  for (size_t i = 0; i < membership.parties(); ++i) {
    const NodeId node = membership.party(i).node;
    if (state_in(own, node).worst() == Reception::failed) unreachable.insert(node);
    if (is_known_to_have_ended(links, node, true, true)) ended.insert(node);
  }
  return !count_survivors(membership, unreachable, ended).has_quorum();
}

}  // namespace hemiola
