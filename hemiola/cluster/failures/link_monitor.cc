#include "hemiola/cluster/failures/link_monitor.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "hemiola/cluster/log_text.h"

namespace hemiola {
namespace {

std::set<NodeId> failed_peers_in(const LinkReport& report, const Membership& membership) {
  std::set<NodeId> peers;
  for (const LinkState& link : report) {
    if (link.worst() == Reception::failed && membership.has(link.peer)) peers.insert(link.peer);
  }
  return peers;
}

}  // namespace

NodeId LinkMonitor::most_senior_reachable() const {
  size_t first = 0;
  while (failed_peers_.contains(membership_.participant(first).node)) ++first;
  return membership_.participant(first).node;
}

void LinkMonitor::change_membership(const Membership& next, const std::set<NodeId>& connected,
                                    bool is_large_job, Instant now) {
  if (options_.survives_failures)
    links_.change_membership(membership_, next, connected, is_large_job, now);
  failed_peers_.clear();
  end_roll_call();
}

bool LinkMonitor::take_report(NodeId from, Generation generation, const Heartbeat& heartbeat) {
  LinkReport report = heartbeat.links;
  // A peer under another membership may not know all members of this one, so a link that it does
  // not mention cannot be assumed to be good.
  for (size_t i = 0; generation != membership_.generation && i < membership_.participants(); ++i) {
    const NodeId node = membership_.participant(i).node;
    const bool listed = state_in(report, node).worst() != Reception::good;
    if (!listed && node != from && node != options_.self) {
      report.push_back({node, Reception::connecting});
    }
  }
  const bool has_failed = links_.loss_of(from) != nullptr ||
                          state_in(report, options_.self).inbound == Reception::failed;
  links_.take_report(from, std::move(report));
  if (roll_call_) roll_call_->take_answer(from, heartbeat.answers);
  // The cost of a review grows with the number of members, so most nodes skip it unless their own
  // link to the sender has changed.
  const bool may_have_to_act = !links_.all_good() && most_senior_reachable() == options_.self;
  return roll_call_ || may_have_to_act || has_failed != failed_peers_.contains(from);
}

LinkMonitor::Review LinkMonitor::review(Instant now) {
  Review result{.own = links_.report(membership_, now)};
  const auto before = std::exchange(failed_peers_, failed_peers_in(result.own, membership_));
  std::ranges::set_symmetric_difference(failed_peers_, before,
                                        std::inserter(result.changed, result.changed.end()));
  result.any_recovered = !std::ranges::includes(failed_peers_, before);
  result.any_failed =
      !failed_peers_.empty() || std::ranges::any_of(links_.peer_reports(), [&](const auto& entry) {
        return !failed_peers_in(entry.second, membership_).empty();
      });
  return result;
}

void LinkMonitor::begin_round(uint64_t heartbeat, bool recovered, Instant now) {
  if (!roll_call_) roll_call_.emplace(options_, membership_, links_);
  roll_call_->begin_round(heartbeat, recovered, now);
}

void LinkMonitor::end_roll_call() {
  roll_call_.reset();
  why_no_quorum_.clear();
}

std::optional<Survivors> LinkMonitor::decide(const LinkReport& own, Holding holding, Instant now) {
  auto survivors = roll_call_->decide(own, holding, now);
  if (!survivors) return survivors;
  why_no_quorum_.clear();
  if (!survivors->has_quorum()) {
    const std::vector<NodeId> missing(survivors->removed.begin(), survivors->removed.end());
    why_no_quorum_ =
        fmt::format("{} cannot be reached, which leaves fewer than half of the {} members",
                    names_of(missing), survivors->possibly_running);
  }
  return survivors;
}

std::map<NodeId, std::string> LinkMonitor::reasons_for(const Survivors& survivors,
                                                       const LinkReport& own) const {
  std::map<NodeId, std::string> reasons;
  for (const NodeId node : survivors.removed) {
    const std::string was_lost = name_of(node) + " was lost: ";
    if (const MemberLinks::Loss* loss = links_.loss_of(node)) {
      const bool names_the_node = loss->cause == MemberLinks::Cause::silent;
      reasons[node] = names_the_node ? loss->why : was_lost + loss->why;
    } else if (state_in(own, node).outbound == Reception::failed) {
      reasons[node] = was_lost + "it receives no messages from " + name_of(options_.self);
    } else {
      reasons[node] = was_lost + "its link to another node has failed";
    }
  }
  return reasons;
}

std::string LinkMonitor::why_cut_off(Instant now) const {
  if (!why_no_quorum_.empty() || failed_peers_.empty()) return why_no_quorum_;
  if (!is_in_minority(membership_, links_, links_.report(membership_, now))) return "";
  return name_of(options_.self) + " can reach fewer than half of the members";
}

}  // namespace hemiola
