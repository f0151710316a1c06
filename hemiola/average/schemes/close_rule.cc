#include "hemiola/average/schemes/close_rule.h"

#include <algorithm>

#include "hemiola/unstable/core/check.h"

namespace hemiola {

TreeRule::TreeRule(const Graph& graph, const Graph& tree, uint32_t worker) : root_(worker == 0) {
  const auto hops = hops_from(tree, 0);
  const auto& neighbours = graph.neighbours[worker];
  for (const uint32_t other : tree.neighbours[worker]) {
    const auto at = std::lower_bound(neighbours.begin(), neighbours.end(), other);
    HEMIOLA_CHECK(at != neighbours.end() && *at == other);
    TreeEdge edge;
    edge.other = other;
    edge.neighbour_index = static_cast<size_t>(at - neighbours.begin());
    edge.to_parent = hops[other] < hops[worker];
    edges_.push_back(edge);
  }
}

std::string_view TreeRule::closes(std::span<const uint8_t> ready) const {
  const auto closes_round = [&](const TreeEdge& e) {
    return ready[e.neighbour_index] && !used_in_cycle(e);
  };
  if (std::none_of(edges_.begin(), edges_.end(), closes_round)) return {};
  const bool all_are_ready =
      std::all_of(ready.begin(), ready.end(), [](uint8_t r) { return r != 0; });
  return all_are_ready ? "all neighbours were ready"
                       : "one more edge of the spanning tree was ready";
}

void TreeRule::ended(uint32_t round, std::span<const uint8_t> used) {
  for (TreeEdge& e : edges_) {
    if (used[e.neighbour_index]) e.used_before = round + 1;
  }
  check_subtree();
}

bool TreeRule::on_tree_message(uint32_t from, Kind kind, uint32_t round, uint32_t extra) {
  const auto edge = std::find_if(edges_.begin(), edges_.end(),
                                 [&](const TreeEdge& e) { return e.other == from; });
  if (edge == edges_.end()) return false;
  if (kind == Kind::subtree_used && !edge->to_parent && round == cycle_ && extra > round) {
    edge->subtree_used = true;
    edge->subtree_used_before = extra;
    check_subtree();
    return true;
  }
  if (kind == Kind::cycle && edge->to_parent && round > cycle_) {
    begin_cycle(round);
    check_subtree();
    return true;
  }
  return false;
}

void TreeRule::check_subtree() {
  if (reported_ || edges_.empty()) return;
  uint32_t next_cycle = 0;
  for (const TreeEdge& e : edges_) {
    if (!used_in_cycle(e) || (!e.to_parent && !e.subtree_used)) return;
    next_cycle = std::max({next_cycle, e.used_before, e.subtree_used_before});
  }
  if (root_) {
    begin_cycle(next_cycle);
    return;
  }
  reported_ = true;
  for (const TreeEdge& e : edges_) {
    if (e.to_parent) outgoing_.push_back({e.other, Kind::subtree_used, cycle_, next_cycle});
  }
}

void TreeRule::begin_cycle(uint32_t round) {
  cycle_ = round;
  reported_ = false;
  for (TreeEdge& e : edges_) {
    e.subtree_used = false;
    e.subtree_used_before = 0;
    if (!e.to_parent) outgoing_.push_back({e.other, Kind::cycle, round, 0});
  }
}

}  // namespace hemiola
