#include "hemiola/average/schemes/close_rule.h"

#include <algorithm>

#include "hemiola/core/check.h"

namespace hemiola {

TreeRule::TreeRule(const Graph& graph, const Graph& tree, uint32_t worker) : root_(worker == 0) {
  const auto hops = hops_from(tree, 0);
  const auto& neighbours = graph.neighbours[worker];
  for (const uint32_t other : tree.neighbours[worker]) {
    const auto at = std::lower_bound(neighbours.begin(), neighbours.end(), other);
    HEMIOLA_CHECK(at != neighbours.end() && *at == other);
    TreeEdge edge;
    edge.other = other;
    edge.at = static_cast<size_t>(at - neighbours.begin());
    edge.up = hops[other] < hops[worker];
    edges_.push_back(edge);
  }
}

std::string_view TreeRule::closes(std::span<const uint8_t> ready) const {
  const auto closes_round = [&](const TreeEdge& e) { return ready[e.at] && !established(e); };
  if (std::none_of(edges_.begin(), edges_.end(), closes_round)) return {};
  const bool all_are_ready =
      std::all_of(ready.begin(), ready.end(), [](uint8_t r) { return r != 0; });
  return all_are_ready ? "all neighbours were ready" : "one more edge of the tree was ready";
}

void TreeRule::ended(uint32_t round, std::span<const uint8_t> used) {
  for (TreeEdge& e : edges_) {
    if (used[e.at]) e.used_before = round + 1;
  }
  check_subtree();
}

bool TreeRule::on_note(uint32_t from, Kind kind, uint32_t round, uint32_t extra) {
  const auto edge = std::find_if(edges_.begin(), edges_.end(),
                                 [&](const TreeEdge& e) { return e.other == from; });
  if (edge == edges_.end()) return false;
  if (kind == Kind::subtree_used && !edge->up && round == cycle_ && extra > round) {
    edge->whole = true;
    edge->whole_before = extra;
    check_subtree();
    return true;
  }
  if (kind == Kind::cycle && edge->up && round > cycle_) {
    begin_cycle(round);
    check_subtree();
    return true;
  }
  return false;
}

// Once all edges of this subtree have been used in the cycle, the root begins the next cycle and
// any other worker reports to its parent.
void TreeRule::check_subtree() {
  if (reported_ || edges_.empty()) return;
  uint32_t next_cycle = 0;
  for (const TreeEdge& e : edges_) {
    if (!established(e) || (!e.up && !e.whole)) return;
    next_cycle = std::max({next_cycle, e.used_before, e.whole_before});
  }
  if (root_) {
    begin_cycle(next_cycle);
    return;
  }
  reported_ = true;
  for (const TreeEdge& e : edges_) {
    if (e.up) notes_.push_back({e.other, Kind::subtree_used, cycle_, next_cycle});
  }
}

void TreeRule::begin_cycle(uint32_t round) {
  cycle_ = round;
  reported_ = false;
  for (TreeEdge& e : edges_) {
    e.whole = false;
    e.whole_before = 0;
    if (!e.up) notes_.push_back({e.other, Kind::cycle, round, 0});
  }
}

}  // namespace hemiola
