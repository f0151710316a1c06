#include "hemiola/cluster/failures/member_links.h"

#include <algorithm>
#include <utility>

namespace hemiola {
namespace {

constexpr const char* kNoConnection = "no connection was made";

}  // namespace

LinkState state_in(const LinkReport& report, NodeId peer) {
  const auto at = std::ranges::find(report, peer, &LinkState::peer);
  return at == report.end() ? LinkState{peer} : *at;
}

bool opens_on_demand(const Membership& membership, bool is_large_job, NodeId a, NodeId b) {
  const NodeId leader = membership.participant(0).node;
  return is_large_job && a != leader && b != leader;
}

void MemberLinks::change_membership(const Membership& from, const Membership& to,
                                    const std::set<NodeId>& connected, bool is_large_job,
                                    Instant now) {
  std::map<NodeId, Loss> losses;
  const std::set<NodeId> was_unopened = std::exchange(unopened_, {});
  for (size_t i = 0; i < to.participants(); ++i) {
    const Member& m = to.participant(i);
    if (m.node == options_.self || connected.contains(m.node)) continue;
    const bool was_member = from.has(m.node, m.instance);
    if (const Loss* known = was_member ? loss_of(m.node) : nullptr) {
      losses[m.node] = *known;
    } else if (opens_on_demand(to, is_large_job, options_.self, m.node)) {
      unopened_.insert(m.node);
    } else {
      const Cause cause =
          was_member && was_unopened.contains(m.node) ? Cause::not_opened : Cause::never_connected;
      losses[m.node] = {cause, kNoConnection, now};
    }
  }
  losses_ = std::move(losses);
  reports_.clear();
  if (!recent_rings_.empty()) recent_rings_.push_back(to.members);
}

void MemberLinks::begin_opening(NodeId member, Instant now) {
  lose(member, Cause::not_opened, kNoConnection, now);
}

void MemberLinks::forget(NodeId member) {
  unopened_.erase(member);
  losses_.erase(member);
  reports_.erase(member);
}

void MemberLinks::lose(NodeId member, Cause cause, const std::string& why, Instant now) {
  unopened_.erase(member);
  const Loss* known = loss_of(member);
  if (!known || known->cause < cause) losses_[member] = {cause, why, now};
}

void MemberLinks::connected(NodeId member) {
  unopened_.erase(member);
  const Loss* known = loss_of(member);
  if (known && known->cause <= Cause::never_connected) losses_.erase(member);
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
  if (loss->cause > Cause::never_connected || now - loss->since >= options_.connect_timeout) {
    return Reception::failed;
  }
  return loss->cause == Cause::not_opened ? Reception::opening : Reception::connecting;
}

LinkState MemberLinks::state_of(NodeId member, Instant now) const {
  LinkState link{member, inbound(member, now)};
  if (const auto peer_report = reports_.find(member); peer_report != reports_.end()) {
    link.outbound = state_in(peer_report->second, options_.self).inbound;
  }
  return link;
}

std::set<NodeId> MemberLinks::accused_by_peers() const {
  std::set<NodeId> accused;
  for (const auto& [peer, report] : reports_) {
    for (const LinkState& link : report) {
      if (link.worst() == Reception::failed) accused.insert(link.peer);
    }
  }
  return accused;
}

bool MemberLinks::any_in_doubt(const LinkReport& own) const {
  const auto has_doubt = [](const LinkReport& report) {
    return std::ranges::any_of(
        report, [](const LinkState& link) { return link.worst() != Reception::connecting; });
  };
  return has_doubt(own) ||
         std::ranges::any_of(reports_, [&](const auto& entry) { return has_doubt(entry.second); });
}

// An unopened link is normally left out to keep the report short, which makes it count as good.
// Once another node reports that its link to the peer has failed, the unopened link is listed,
// because this node has no evidence that the peer is running.
LinkReport MemberLinks::report(const Membership& membership, Instant now) const {
  LinkReport own;
  const std::set<NodeId> accused = unopened_.empty() ? std::set<NodeId>() : accused_by_peers();
  for (size_t i = 0; i < membership.participants(); ++i) {
    const NodeId peer = membership.participant(i).node;
    if (peer == options_.self) continue;
    LinkState link = state_of(peer, now);
    if (accused.contains(peer) && unopened_.contains(peer)) link.inbound = Reception::opening;
    if (link.worst() != Reception::good) own.push_back(link);
  }
  return own;
}

}  // namespace hemiola
