#include "hemiola/cluster/failures/survivors.h"

#include <algorithm>
#include <compare>
#include <optional>
#include <utility>
#include <vector>

#include "hemiola/cluster/failures/member_links.h"
#include "hemiola/core/backup_ranks.h"

namespace hemiola {
namespace {

// The search is exponential in the number of nodes to remove, so it is limited. Its first candidate
// is the greedy choice, so stopping early still gives a valid result. The cost of a candidate grows
// with the number of failed links, and the event loop must not be held up, so fewer candidates are
// tried when many links have failed.
constexpr size_t kMaxCandidates = 1024, kMaxCandidatesTimesLinks = 32 * kMaxCandidates;

using NodeSet = std::set<NodeId>;

// Searches the sets of nodes that contain one end of each failed link.
class CoverSearch {
 public:
  CoverSearch(const Membership& membership, const Connectivity& known)
      : membership_(membership), known_(known), backups_(backup_ranks(membership.members)) {
    for (const std::vector<Member>& members : known.recent_rings) {
      const std::vector<uint32_t> backups = backup_ranks(members);
      for (size_t rank = 0; rank < members.size(); ++rank)
        recent_neighbours_.emplace_back(&members[rank], &members[backups[rank]]);
    }
    for (size_t i = 0; i < membership.participants(); ++i) {
      const NodeId node = membership.participant(i).node;
      const auto reaches = [&](const auto& report) {
        return state_in(report.second, node).worst() == Reception::good;
      };
      if (std::ranges::none_of(known.reports, reaches)) unreachable_.insert(node);
      if (unreachable_.contains(node) && known.ended.contains(node)) ended_.insert(node);
    }
    for (const auto& [node, report] : known.reports) {
      for (const LinkState& link : report) {
        if (!membership.has(link.peer) || unreachable_.contains(link.peer)) continue;
        const std::pair<NodeId, NodeId> ends = std::minmax(node, link.peer);
        if (link.worst() >= Reception::overdue) doubtful_.insert(ends);
        if (link.worst() == Reception::failed) failed_.insert(ends);
      }
    }
  }

  Survivors best() {
    search(unreachable_);
    Survivors survivors = count_survivors(membership_, best_, ended_);
    survivors.only_unreachable_removed = failed_.empty();
    survivors.lacks_only_one_machine =
        failed_.empty() && is_one_machine(membership_, best_, ended_);
    for (const auto& [node, next] : neighbours_in(best_)) {
      const bool both_ended = ended_.contains(node) && ended_.contains(next);
      survivors.waiting_may_save_rows |= node != next && !both_ended;
    }
    survivors.waiting_may_save_rows |= relies_on_unseen_link(best_);
    survivors.removes_former_neighbour =
        has_former_neighbours(best_) && neighbours_in(best_).empty();
    return survivors;
  }

 private:
  using Links = std::set<std::pair<NodeId, NodeId>>;

  // What it costs to remove a set of nodes, from the most important criterion to the least.
  struct Cost {
    bool loses_quorum = false;
    bool removes_neighbours = false;
    bool removes_former_neighbours = false;
    size_t removed_nodes = 0;
    // Links that are about to fail as well show which end of a failed link is at fault.
    size_t doubtful_links_left = 0;
    bool removes_self = false;
    size_t seniority = 0;

    auto operator<=>(const Cost&) const = default;
  };

  // The pairs of a member and the holder of its backups that are both in `nodes`.
  Links neighbours_in(const NodeSet& nodes) const {
    Links neighbours;
    for (size_t rank = 0; rank < membership_.nodes(); ++rank) {
      const NodeId node = membership_.members[rank].node;
      const NodeId next = membership_.members[backups_[rank]].node;
      if (nodes.contains(node) && nodes.contains(next)) neighbours.emplace(node, next);
    }
    return neighbours;
  }

  // True if one of `nodes` has been the neighbour, since the members last worked, of another one or
  // of a node that has been removed.
  bool has_former_neighbours(const NodeSet& nodes) const {
    const auto is_gone = [&](const Member& m) { return !membership_.has(m.node, m.instance); };
    const auto is_removed_now = [&](const Member& m) {
      return !is_gone(m) && nodes.contains(m.node);
    };
    return std::ranges::any_of(recent_neighbours_, [&](const auto& pair) {
      const Member &a = *pair.first, &b = *pair.second;
      return (is_removed_now(a) && (is_removed_now(b) || is_gone(b))) ||
             (is_gone(a) && is_removed_now(b));
    });
  }

  // True if two nodes stay that have not reported, and removing either as well would lose rows.
  bool relies_on_unseen_link(const NodeSet& removed) const {
    const auto is_unseen_and_needed = [&](const Member& m) {
      if (removed.contains(m.node) || known_.reports.contains(m.node)) return false;
      NodeSet also_removed = removed;
      also_removed.insert(m.node);
      return !neighbours_in(also_removed).empty() || has_former_neighbours(also_removed);
    };
    return std::ranges::count_if(membership_.members, is_unseen_and_needed) >= 2;
  }

  // Branches on the node with the most failed links: either it is removed, or all the nodes at the
  // other ends of those links are.
  void search(const NodeSet& removed) {
    if (candidates_ >= kMaxCandidates || candidates_ * failed_.size() >= kMaxCandidatesTimesLinks)
      return;
    std::map<NodeId, NodeSet> failed_peers;
    for (const auto& [a, b] : failed_) {
      if (removed.contains(a) || removed.contains(b)) continue;
      failed_peers[a].insert(b);
      failed_peers[b].insert(a);
    }
    if (failed_peers.empty()) return consider(removed);
    const auto& [worst, its_peers] = *std::ranges::max_element(
        failed_peers, {}, [](const auto& at) { return at.second.size(); });
    for (NodeSet next : {NodeSet{worst}, its_peers}) {
      next.insert(removed.begin(), removed.end());
      search(next);
    }
  }

  void consider(const NodeSet& removed) {
    ++candidates_;
    const Cost cost = cost_of(removed);
    if (best_cost_ && *best_cost_ <= cost) return;
    best_cost_ = cost;
    best_ = removed;
  }

  Cost cost_of(const NodeSet& removed) const {
    Cost cost;
    cost.loses_quorum = !count_survivors(membership_, removed, ended_).has_quorum();
    cost.removes_neighbours = !neighbours_in(removed).empty();
    cost.removes_former_neighbours = has_former_neighbours(removed);
    cost.removed_nodes = removed.size();
    cost.doubtful_links_left = std::ranges::count_if(doubtful_, [&](const auto& link) {
      return !removed.contains(link.first) && !removed.contains(link.second);
    });
    cost.removes_self = removed.contains(known_.self);
    for (size_t rank = 0; rank < membership_.nodes(); ++rank) {
      if (removed.contains(membership_.members[rank].node))
        cost.seniority += membership_.nodes() - rank;
    }
    return cost;
  }

  const Membership& membership_;
  const Connectivity& known_;
  const std::vector<uint32_t> backups_;
  std::vector<std::pair<const Member*, const Member*>> recent_neighbours_;
  NodeSet unreachable_;
  NodeSet ended_;   // the unreachable nodes that are known to have ended
  Links failed_;    // between nodes that are not unreachable
  Links doubtful_;  // failed_ and the overdue links
  size_t candidates_ = 0;
  NodeSet best_;
  std::optional<Cost> best_cost_;
};

}  // namespace

Survivors count_survivors(const Membership& membership, const std::set<NodeId>& removed,
                          const std::set<NodeId>& ended) {
  Survivors survivors{removed};
  for (size_t i = 0; i < membership.participants(); ++i) {
    if (i == membership.nodes() && survivors.has_quorum()) break;
    const NodeId node = membership.participant(i).node;
    if (!removed.contains(node)) ++survivors.staying;
    if (!ended.contains(node)) ++survivors.possibly_running;
  }
  return survivors;
}

bool is_one_machine(const Membership& membership, const std::set<NodeId>& unreachable,
                    const std::set<NodeId>& ended) {
  const auto is_one = [&](uint64_t FailureDomain::* place) {
    std::set<uint64_t> lost, kept;
    for (const Member& m : membership.members) {
      if (!ended.contains(m.node))
        (unreachable.contains(m.node) ? lost : kept).insert(m.domain.*place);
    }
    return lost.size() == 1 && !kept.empty() && !kept.contains(*lost.begin());
  };
  return is_one(&FailureDomain::machine) || is_one(&FailureDomain::host);
}

Survivors choose_survivors(const Membership& membership, const Connectivity& known) {
  return CoverSearch(membership, known).best();
}

}  // namespace hemiola
