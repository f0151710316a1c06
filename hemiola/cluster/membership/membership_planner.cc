#include "hemiola/cluster/membership/membership_planner.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "hemiola/cluster/log_text.h"

namespace hemiola {
namespace {

// Nodes that are asked to leave within this time leave together.
constexpr Duration kLeaveTogetherWithin = milliseconds(200);
constexpr Duration kProposalTimeout = seconds(1);

bool are_same_processes(const std::vector<Member>& a, const std::vector<Member>& b) {
  return std::ranges::equal(a, b, [](const Member& x, const Member& y) {
    return x.node == y.node && x.instance == y.instance;
  });
}

}  // namespace

void MembershipPlanner::on_membership_changed(Outbox& out) {
  const size_t removed_count =
      std::erase_if(removed_, [&](NodeId node) { return !membership_.has(node); });
  std::vector<NodeId> joined;
  std::erase_if(joining_, [&](const auto& entry) {
    const bool admitted = membership_.has(entry.first, entry.second.instance);
    if (admitted) joined.push_back(entry.first);
    return admitted;
  });
  if (membership_.generation > Generation{1} && (removed_count > 0 || !joined.empty())) {
    const std::string joined_text =
        names_of(joined) + (joined.size() == 1 ? " has" : " have") + " joined: ";
    out.log(Level::warning,
            fmt::format("{}continuing with {} {}", joined.empty() ? "" : joined_text,
                        membership_.nodes(), membership_.nodes() == 1 ? "node" : "nodes"));
  }
  for (const NodeId node : std::exchange(excluded_, {})) removed_.erase(node);
  interrupted_.clear();
  approved_to_leave_.clear();
  std::erase_if(leave_requests_,
                [&](const auto& entry) { return !membership_.rank_of(entry.first); });
  logged_rebalancing_ = false;
  held_ = is_admitting_ = false;
  proposed_at_.reset();
}

// Nodes do not join or leave while the members are connecting, so that a stream of requests cannot
// keep the job from working. If all members are removed, the leaving nodes stay instead, because
// they hold the only state that is left.
Membership MembershipPlanner::next_membership(Stage stage) const {
  const bool takes_requests = stage != Stage::connecting;
  Membership next;
  next.generation = Generation{membership_.generation.value + 1};
  next.begun = membership_.begun || stage >= Stage::running;
  next.run = membership_.generation == Generation{0} ? options_.run : membership_.run;
  for (size_t i = 0; i < membership_.participants(); ++i) {
    const Member& m = membership_.participant(i);
    if (removed_.contains(m.node)) continue;
    const bool leaves =
        membership_.leaves(m.node) || (takes_requests && approved_to_leave_.contains(m.node));
    (leaves ? next.leaving : next.members).push_back(m);
  }
  if (next.members.empty()) next.members.swap(next.leaving);
  const bool admits = stage == Stage::gathering || is_admitting_ || !options_.admits_on_request;
  for (const auto& [node, join] : joining_) {
    const bool would_delay_job = stage == Stage::stopping || !is_ready(node) ||
                                 (stage != Stage::gathering && !standbys_.admits(join));
    if (!takes_requests || !admits || would_delay_job || next.has(node)) continue;
    next.members.push_back(join.as_member());
  }
  uint32_t workers = 0;
  for (Member& m : next.members) {
    m.first_worker = WorkerId{workers};
    workers += m.workers;
  }
  return next;
}

bool MembershipPlanner::has_node_to_admit(bool counts_standbys) const {
  return !is_blocked() && std::ranges::any_of(joining_, [&](const auto& entry) {
    return is_ready(entry.first) && !membership_.has(entry.first) &&
           (counts_standbys || standbys_.admits(entry.second));
  });
}

void MembershipPlanner::propose(Stage stage, Instant now, Outbox& out) {
  if (is_blocked()) return;
  Membership next = next_membership(stage);
  const bool must_restart = is_admitting_ || std::ranges::any_of(interrupted_, [&](NodeId node) {
                              return membership_.has(node);
                            });
  if (!must_restart && are_same_processes(next.members, membership_.members) &&
      are_same_processes(next.leaving, membership_.leaving)) {
    return;
  }
  submit(std::move(next), now, out);
}

void MembershipPlanner::propose_rebalancing(Instant now, Outbox& out) {
  if (is_blocked()) return;
  if (!std::exchange(logged_rebalancing_, true)) out.log(Level::warning, "rebalancing the tables");
  submit(next_membership(Stage::running), now, out);
}

void MembershipPlanner::submit(Membership next, Instant now, Outbox& out) {
  proposed_at_ = now;
  if (options_.sabotage == ClusterSabotage::leaves_at_once) next.leaving.clear();
  if (options_.survives_failures) {
    out.proposals.push_back({membership_.generation, next});
    return;
  }
  const Bytes body = encode(next);
  for (const Member& m : next.members) out.send(m.node, Kind::membership, body);
}

bool MembershipPlanner::expire_proposal(Instant now) {
  if (!proposed_at_ || !options_.survives_failures) return false;
  if (now - *proposed_at_ < kProposalTimeout) return false;
  proposed_at_.reset();
  return true;
}

void MembershipPlanner::remove(NodeId node) {
  removed_.insert(node);
  leave_requests_.erase(node);
  approved_to_leave_.erase(node);
}

// If no member would be left, one leaving node counts, because it would become a member again.
size_t MembershipPlanner::members_without(NodeId node) const {
  const auto stays = [&](const Member& m) { return !removed_.contains(m.node); };
  const size_t members = std::ranges::count_if(
      membership_.members, [&](const Member& m) { return m.node != node && stays(m); });
  return members == 0 && std::ranges::any_of(membership_.leaving, stays) ? 1 : members;
}

void MembershipPlanner::mark_excluded(NodeId node) {
  excluded_.insert(node);
  interrupted_.insert(node);
}

void MembershipPlanner::retract_exclusions_except(const std::map<NodeId, std::string>& nodes) {
  std::erase_if(excluded_,
                [&](NodeId node) { return !nodes.contains(node) && removed_.erase(node); });
}

bool MembershipPlanner::request_leave(NodeId node, bool may_wait, Instant now) {
  const auto [request, is_first] = leave_requests_.try_emplace(node, LeaveRequest{now});
  request->second.may_wait = may_wait;
  return is_first;
}

std::set<NodeId> MembershipPlanner::asking_to_leave() const {
  std::set<NodeId> nodes;
  for (const auto& [node, request] : leave_requests_) nodes.insert(node);
  return nodes;
}

// Nodes that cannot wait always leave. The others leave only if enough members would stay.
std::optional<MembershipPlanner::Departure> MembershipPlanner::next_departure(Instant now,
                                                                              Outbox& out) {
  if (leave_requests_.empty() || is_blocked()) return std::nullopt;
  // A postponed request may be very old, so it counts only if there is no other.
  const auto postponed_last = [](const auto& entry) {
    return std::pair(entry.second.logged_as_postponed, entry.second.since);
  };
  const auto first = std::ranges::min_element(leave_requests_, {}, postponed_last);
  Departure departure{.first_request = first->second.since};
  if (now - departure.first_request < kLeaveTogetherWithin) return std::nullopt;
  for (const Member& m : membership_.members) {
    if (removed_.contains(m.node)) continue;
    const auto request = leave_requests_.find(m.node);
    if (request != leave_requests_.end() && !request->second.may_wait) {
      departure.leaving.push_back(m.node);
      departure.may_wait = false;
    } else {
      ++departure.staying;
    }
  }
  for (auto& [node, request] : leave_requests_) {
    if (!request.may_wait) continue;
    if (departure.staying > std::max(options_.min_nodes, 1u)) {
      departure.leaving.push_back(node);
      --departure.staying;
    } else if (!std::exchange(request.logged_as_postponed, true)) {
      out.log(Level::warning,
              name_of(node) + " stays until another node joins, because too few would be left");
    }
  }
  if (departure.leaving.empty()) return std::nullopt;
  return departure;
}

}  // namespace hemiola
