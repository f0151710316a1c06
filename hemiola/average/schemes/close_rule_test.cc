#include "hemiola/average/schemes/close_rule.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>

#include "hemiola/average/graphs/graph_for_test.h"
#include "hemiola/core/random.h"

namespace hemiola {
namespace {

// The tree rules of all workers; the test decides when their messages arrive.
struct Rules {
  Graph graph, tree;
  std::vector<TreeRule> rules;
  std::deque<std::pair<uint32_t, TreeMessage>> in_flight;  // each with its sender

  explicit Rules(Graph g) : graph(std::move(g)), tree(spanning_tree(graph)) {
    for (uint32_t w = 0; w < graph.size(); ++w) rules.emplace_back(graph, tree, w);
  }
  void deliver() {
    for (gather(); !in_flight.empty(); gather()) {
      const auto [from, message] = in_flight.front();
      in_flight.pop_front();
      ASSERT_TRUE(
          rules[message.to].on_tree_message(from, message.kind, message.round, message.extra));
    }
  }
  void gather() {
    for (uint32_t w = 0; w < rules.size(); ++w) {
      for (const TreeMessage& n : rules[w].take_tree_messages()) in_flight.emplace_back(w, n);
    }
  }
  std::vector<uint8_t> flags(uint32_t worker, const std::vector<bool>& ready) const {
    std::vector<uint8_t> list;
    for (const uint32_t other : graph.neighbours[worker])
      list.push_back(ready[worker] && ready[other]);
    return list;
  }
  bool closes(const std::vector<bool>& ready) const {
    for (uint32_t w = 0; w < rules.size(); ++w) {
      if (ready[w] && !rules[w].closes(flags(w, ready)).empty()) return true;
    }
    return false;
  }
  void end(uint32_t round, const std::vector<bool>& ready) {
    for (uint32_t w = 0; w < rules.size(); ++w) {
      if (ready[w]) rules[w].ended(round, flags(w, ready));
    }
  }
};

Graph path(uint32_t n) {
  std::vector<Edge> edges;
  for (uint32_t w = 0; w + 1 < n; ++w) edges.push_back({w, w + 1});
  return graph_of_edges(n, edges);
}

TEST(TreeRule, An_edge_closes_at_most_one_round_per_cycle) {
  Rules rules(path(3));
  EXPECT_FALSE(rules.closes({true, false, true}));
  EXPECT_TRUE(rules.closes({true, true, false}));
  EXPECT_EQ(rules.rules[0].closes(std::vector<uint8_t>{1}), "all neighbours were ready");
  EXPECT_EQ(rules.rules[1].closes(std::vector<uint8_t>{1, 0}),
            "one more edge of the spanning tree was ready");
  rules.end(0, {true, true, false});
  EXPECT_FALSE(rules.closes({true, true, false}));
  EXPECT_TRUE(rules.closes({false, true, true}));
}

TEST(TreeRule, A_cycle_ends_with_its_last_edge_and_no_round_closes_until_that_is_announced) {
  Rules rules(path(3));
  rules.end(0, {true, true, false});
  rules.deliver();
  EXPECT_EQ(rules.rules[0].cycle(), 0u);
  rules.end(1, {false, true, true});
  EXPECT_FALSE(rules.closes({true, true, true}));
  rules.deliver();
  for (const TreeRule& rule : rules.rules) EXPECT_EQ(rule.cycle(), 2u);
  EXPECT_TRUE(rules.closes({false, true, true}));
}

// The reference is the centralised form of the rule, which keeps a set of the used tree edges and
// empties it when it contains the whole tree.
TEST(TreeRule, A_round_closes_exactly_when_a_tree_edge_is_ready_that_the_cycle_has_not_used) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    Random random(seed);
    const auto n = static_cast<uint32_t>(2 + random.below(9));
    std::vector<Edge> edges = edges_of(path(n));
    for (uint32_t i = 0; i < n; ++i) {
      edges.push_back(
          {static_cast<uint32_t>(random.below(n)), static_cast<uint32_t>(random.below(n))});
    }
    Rules rules(graph_of_edges(n, edges));
    const auto tree = edges_of(rules.tree);
    std::vector<bool> used_in_cycle(tree.size());
    for (uint32_t round = 0, tries = 0; tries < 100; ++tries) {
      std::vector<bool> ready;
      for (uint32_t w = 0; w < n; ++w) ready.push_back(random.chance(0.6));
      bool closes = false;
      for (size_t e = 0; e < tree.size(); ++e) {
        closes = closes || (!used_in_cycle[e] && ready[tree[e].a] && ready[tree[e].b]);
      }
      ASSERT_EQ(rules.closes(ready), closes) << seed << " round " << round;
      if (!closes) continue;
      rules.end(round++, ready);
      rules.deliver();
      for (size_t e = 0; e < tree.size(); ++e) {
        if (ready[tree[e].a] && ready[tree[e].b]) used_in_cycle[e] = true;
      }
      if (std::count(used_in_cycle.begin(), used_in_cycle.end(), true) + 1 == n) {
        used_in_cycle.assign(tree.size(), false);
      }
    }
  }
}

TEST(TreeRule, Invalid_notes_are_rejected_and_change_nothing) {
  Rules rules(path(4));
  TreeRule& rule = rules.rules[1];
  EXPECT_FALSE(
      rule.on_tree_message(3, Kind::subtree_used, 0, 1));  // not from a neighbour in the tree
  EXPECT_FALSE(rule.on_tree_message(0, Kind::subtree_used, 0, 1));  // from the parent
  EXPECT_FALSE(
      rule.on_tree_message(2, Kind::subtree_used, 5, 6));    // about a cycle that has not begun
  EXPECT_FALSE(rule.on_tree_message(2, Kind::cycle, 5, 0));  // from a child
  EXPECT_FALSE(rule.on_tree_message(0, Kind::cycle, 0, 0));  // about a cycle that has already begun
  EXPECT_EQ(rule.cycle(), 0u);
  EXPECT_TRUE(rule.take_tree_messages().empty());
}

}  // namespace
}  // namespace hemiola
