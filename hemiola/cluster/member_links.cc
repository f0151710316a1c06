#include "hemiola/cluster/member_links.h"

#include <algorithm>
#include <utility>

namespace hemiola {

LinkState state_in(const LinkReport& report, NodeId peer) {
  const auto at = std::ranges::find(report, peer, &LinkState::peer);
  return at == report.end() ? LinkState{peer} : *at;
}

void MemberLinks::change_membership(const Membership& from, const Membership& to,
                                    const std::set<NodeId>& connected, Instant now) {
  std::map<NodeId, Loss> losses;
  for (size_t i = 0; i < to.parties(); ++i) {
    const Member& m = to.party(i);
    if (m.node == options_.self || connected.contains(m.node)) continue;
    const Loss* known = from.has(m.node, m.instance) ? loss_of(m.node) : nullptr;
    losses[m.node] = known ? *known : Loss{Cause::never_connected, "no connection was made", now};
  }
  losses_ = std::move(losses);
  reports_.clear();
  if (!recent_rings_.empty()) recent_rings_.push_back(to.members);
}

void MemberLinks::forget(NodeId member) {
  losses_.erase(member);
  reports_.erase(member);
}

void MemberLinks::lose(NodeId member, Cause cause, const std::string& why, Instant now) {
  const Loss* known = loss_of(member);
  if (!known || known->cause < cause) losses_[member] = {cause, why, now};
}

void MemberLinks::connected(NodeId member) {
  const Loss* known = loss_of(member);
  if (known && known->cause == Cause::never_connected) losses_.erase(member);
}

void MemberLinks::take_report(NodeId member, LinkReport report) {
  if (report.empty()) {
    reports_.erase(member);
  } else {
    reports_[member] = std::move(report);
  }
}

const MemberLinks::Loss* MemberLinks::loss_of(NodeId member) const {
  const auto at = losses_.find(member);
  return at == losses_.end() ? nullptr : &at->second;
}

std::optional<NodeId> MemberLinks::first_lost() const {
  return losses_.empty() ? std::nullopt : std::optional(losses_.begin()->first);
}

Reception MemberLinks::inbound(NodeId member, Instant now) const {
  const Loss* loss = loss_of(member);
  if (!loss) return detector_.is_overdue(member, now) ? Reception::overdue : Reception::good;
  const bool may_still_connect =
      loss->cause == Cause::never_connected && now - loss->since < options_.connect_patience;
  return may_still_connect ? Reception::connecting : Reception::failed;
}

LinkReport MemberLinks::report(const Membership& membership, Instant now) const {
  LinkReport own;
  for (size_t i = 0; i < membership.parties(); ++i) {
    const NodeId peer = membership.party(i).node;
    if (peer == options_.self) continue;
    LinkState link{peer, inbound(peer, now)};
    if (const auto said = reports_.find(peer); said != reports_.end()) {
      link.outbound = state_in(said->second, options_.self).inbound;
    }
    if (link.worst() != Reception::good) own.push_back(link);
  }
  return own;
}

}  // namespace hemiola
