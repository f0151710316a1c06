#include "hemiola/cluster/failures/roll_call.h"

#include <algorithm>

namespace hemiola {
namespace {

using LossCause = MemberLinks::Cause;

// Long enough for the other side of a partition to notice the silence of this side and to store its
// own proposal.
constexpr Duration kWaitForOtherSide = seconds(3);
// A pause costs less than losing rows, so the roll call waits longer before it removes both a node
// and the holder of its backups.
constexpr Duration kWaitBeforeLosingRows = seconds(10);

bool was_lost_by(const MemberLinks& links, NodeId member, LossCause cause) {
  const MemberLinks::Loss* loss = links.loss_of(member);
  return loss && loss->cause == cause;
}

// True if the process of an unreachable member has ended, so that it does not count towards the
// quorum. A node that crashes before it has connected leaves no closed connection as evidence. It
// counts as ended if this node `has_state`, because it has not trained with this node and so holds
// nothing that this node lacks.
bool is_known_to_have_ended(const MemberLinks& links, NodeId member, bool has_state) {
  return was_lost_by(links, member, LossCause::replaced) ||
         (has_state && was_lost_by(links, member, LossCause::never_connected)) ||
         was_lost_by(links, member, LossCause::closed);
}

// Waiting for such a link is bounded: after ClusterOptions::connect_timeout it either works or
// counts as failed.
bool has_link_being_opened(const Connectivity& known) {
  return std::ranges::any_of(known.reports, [](const auto& entry) {
    return std::ranges::count(entry.second, Reception::opening, &LinkState::worst) > 0;
  });
}

// True if only the deciding node has lost contact with `node`, and some other member cannot tell
// yet because its link to `node` is not open.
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

std::optional<Survivors> RollCall::decide(const LinkReport& own, Holding holding, Instant now) {
  const bool has_state = holding != Holding::nothing;
  const auto known = gather(own, has_state);
  if (!known) return std::nullopt;
  const Connectivity* before = last_choice_ ? &last_choice_->first : nullptr;
  if (!before || before->reports != known->reports || before->ended != known->ended ||
      before->recent_rings.size() != known->recent_rings.size()) {
    note_failed_links(*known, now);
    last_choice_ = {*known, choose_survivors(membership_, *known)};
  }
  Survivors survivors = last_choice_->second;
  if (holding == Holding::everything)
    survivors.needs_quorum = survivors.waiting_may_save_rows = false;
  if (options_.sabotage == ClusterSabotage::ignores_quorum) survivors.possibly_running = 0;
  if (!survivors.only_unreachable_removed && has_link_being_opened(*known) &&
      options_.sabotage != ClusterSabotage::never_opens_all) {
    return std::nullopt;
  }
  if (now - changed_ < time_to_wait(survivors, *known, has_state)) return std::nullopt;
  return survivors;
}

std::optional<Connectivity> RollCall::gather(const LinkReport& own, bool has_state) const {
  Connectivity known{.self = options_.self};
  known.recent_rings = links_.recent_rings();
  known.reports[options_.self] = own;
  for (size_t i = 0; i < membership_.participants(); ++i) {
    const NodeId peer = membership_.participant(i).node;
    if (peer == options_.self) continue;
    const LinkState link = state_in(own, peer);
    if (link.worst() != Reception::failed) {
      if (!answered_.contains(peer)) return std::nullopt;
      const auto report = links_.peer_reports().find(peer);
      known.reports[peer] = report == links_.peer_reports().end() ? LinkReport{} : report->second;
      continue;
    }
    if (is_known_to_have_ended(links_, peer, has_state)) known.ended.insert(peer);
  }
  return known;
}

// Records when a link last failed or recovered. The links of a healing network partition recover
// one by one, and a decision in the middle of that would be arbitrary.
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
  if (survivors.may_continue()) {
    Duration wait;
    if (survivors.waiting_may_save_rows) wait = wait + kWaitBeforeLosingRows;
    if (!survivors.has_quorum() || 2 * survivors.staying < not_replaced)
      wait = wait + kWaitForOtherSide;
    if (!has_state) wait = wait + kWaitForOtherSide;
    if (wait > Duration{}) return wait;
  }
  const bool confirmed_failed = std::ranges::all_of(survivors.removed, [&](NodeId node) {
    return state_in(known.reports.at(known.self), node).inbound == Reception::failed &&
           !lacks_second_witness(known, node);
  });
  const bool is_clear_case = survivors.only_unreachable_removed && confirmed_failed &&
                             !recovering_ && !survivors.removes_former_neighbour;
  return is_clear_case ? Duration{} : options_.link_recovery_timeout;
}

bool is_in_minority(const Membership& membership, const MemberLinks& links, const LinkReport& own) {
  std::set<NodeId> unreachable;
  std::set<NodeId> ended;
  for (size_t i = 0; i < membership.participants(); ++i) {
    const NodeId node = membership.participant(i).node;
    if (state_in(own, node).worst() == Reception::failed) unreachable.insert(node);
    if (is_known_to_have_ended(links, node, true)) ended.insert(node);
  }
  return !count_survivors(membership, unreachable, ended).has_quorum() &&
         !is_one_machine(membership, unreachable, ended);
}

}  // namespace hemiola
