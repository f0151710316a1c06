#include "hemiola/cluster/survivors.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "hemiola/cluster/member_links.h"

namespace hemiola {
namespace {

// The search is exponential in the number of nodes to remove. Its first candidate is the greedy
// choice, so stopping early still gives a valid one.
constexpr int kMostCandidates = 1024;

using NodeSet = std::set<NodeId>;

// Searches the sets of nodes that contain one end of each failed link.
class CoverSearch {
 public:
  CoverSearch(const Membership& membership, const Connectivity& known)
      : membership_(membership), known_(known) {
    for (size_t i = 0; i < membership.parties(); ++i) {
      const NodeId node = membership.party(i).node;
      const auto reaches = [&](const auto& report) {
        return state_in(report.second, node).worst() == Reception::good;
      };
      if (std::ranges::none_of(known.reports, reaches)) unreachable_.insert(node);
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
    Survivors survivors = survivors_without(best_);
    for (size_t rank = 0; rank < membership_.nodes() && membership_.nodes() > 1; ++rank) {
      const NodeId node = membership_.members[rank].node;
      const NodeId next = membership_.members[(rank + 1) % membership_.nodes()].node;
      const bool both_go = best_.contains(node) && best_.contains(next);
      survivors.waiting_may_save_rows |= both_go && !(has_ended(node) && has_ended(next));
    }
    return survivors;
  }

 private:
  using Links = std::set<std::pair<NodeId, NodeId>>;
  using Cost = std::tuple<bool, bool, size_t, size_t, bool, size_t>;

  bool has_ended(NodeId node) const {
    return unreachable_.contains(node) && known_.ended.contains(node);
  }

  // Either the node with the most failed links goes, or all the nodes that it has lost go.
  void search(const NodeSet& removed) {
    if (candidates_ >= kMostCandidates) return;
    std::map<NodeId, NodeSet> lost;
    for (const auto& [a, b] : failed_) {
      if (removed.contains(a) || removed.contains(b)) continue;
      lost[a].insert(b);
      lost[b].insert(a);
    }
    if (lost.empty()) return consider(removed);
    const auto& [worst, its_peers] =
        *std::ranges::max_element(lost, {}, [](const auto& at) { return at.second.size(); });
    for (NodeSet next : {NodeSet{worst}, its_peers}) {
      if (known_.self_must_stay && next.contains(known_.self)) continue;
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
    bool neighbours = false;
    size_t seniority = 0;
    for (size_t rank = 0; rank < membership_.nodes(); ++rank) {
      if (!removed.contains(membership_.members[rank].node)) continue;
      neighbours |= removed.contains(membership_.members[(rank + 1) % membership_.nodes()].node);
      seniority += membership_.nodes() - rank;
    }
    // Links that are about to fail as well tell which end of a failed link is at fault.
    const size_t doubtful_left = std::ranges::count_if(doubtful_, [&](const auto& link) {
      return !removed.contains(link.first) && !removed.contains(link.second);
    });
    return {!survivors_without(removed).has_quorum(),
            neighbours,
            removed.size(),
            doubtful_left,
            removed.contains(known_.self),
            seniority};
  }

  // Nodes that are leaving still have their rows, so they count if the members alone are too few.
  Survivors survivors_without(const NodeSet& removed) const {
    Survivors survivors{removed, failed_.empty()};
    for (size_t i = 0; i < membership_.parties(); ++i) {
      if (i == membership_.nodes() && survivors.has_quorum()) break;
      const NodeId node = membership_.party(i).node;
      if (!removed.contains(node)) ++survivors.staying;
      if (!has_ended(node)) ++survivors.possibly_running;
    }
    return survivors;
  }

  const Membership& membership_;
  const Connectivity& known_;
  NodeSet unreachable_;
  Links failed_;    // between nodes that are not unreachable
  Links doubtful_;  // the same, with the overdue ones
  int candidates_ = 0;
  NodeSet best_;
  std::optional<Cost> best_cost_;
};

}  // namespace

Survivors choose_survivors(const Membership& membership, const Connectivity& known) {
  return CoverSearch(membership, known).best();
}

}  // namespace hemiola
