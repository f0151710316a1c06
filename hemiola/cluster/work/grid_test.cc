#include "hemiola/cluster/work/grid.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>
#include <utility>
#include <vector>

#include "hemiola/core/random.h"

namespace hemiola {
namespace {

// A plan like that of matrix factorisation, in which the groups of users are numbered before the
// groups of items.
BlockPlan users_and_items(uint32_t users, uint32_t items) {
  BlockPlan plan;
  for (uint32_t b = 0; b < users * items; ++b) {
    plan.blocks.push_back({1, b / items, users + b % items});
  }
  return plan;
}

struct Moves {
  size_t users = 0, items = 0;  // groups that came from another node
  size_t shared = 0;            // blocks with a group that another worker was using
  std::vector<size_t> blocks;   // by node
};

// Simulates nodes with one worker each, which request blocks in proportion to their speeds. A node
// gets its next block before it has finished the previous one. Returns the counts of the last pass.
Moves simulate_grid_passes(uint32_t users, uint32_t items, const std::vector<double>& speeds,
                           int passes, uint32_t min_examples_to_move = 0) {
  BlockPlan plan = users_and_items(users, items);
  plan.min_examples_to_move = min_examples_to_move;
  const auto nodes = static_cast<uint32_t>(speeds.size());
  Grid grid(plan, nodes);
  std::vector<uint32_t> all(plan.blocks.size());
  std::iota(all.begin(), all.end(), 0U);
  std::vector<uint32_t> node_of_group(users + items);
  for (uint32_t g = 0; g < node_of_group.size(); ++g) node_of_group[g] = g % nodes;
  std::vector<std::vector<uint32_t>> held(nodes);
  std::vector<double> busy(nodes);
  Moves moves;
  for (int pass = 0; pass < passes; ++pass) {
    moves = {.blocks = std::vector<size_t>(nodes)};
    auto left = grid.begin(all, static_cast<uint64_t>(pass));
    busy.assign(nodes, 0);
    for (size_t assigned = 0; assigned < all.size();) {
      const auto n =
          static_cast<uint32_t>(std::min_element(busy.begin(), busy.end()) - busy.begin());
      busy[n] += 1 / speeds[n];
      std::vector<uint32_t>& own = held[n];
      const auto last = own.empty() ? std::nullopt : std::optional(own.back());
      for (const uint32_t b : own) grid.end_use(b);
      if (own.size() > 2) own.erase(own.begin());
      const auto taken = grid.take(left, NodeId{n}, last, NumberSet(nodes));
      if (taken) own.push_back(*taken);
      for (const uint32_t b : own) grid.use(b, NodeId{n});
      if (!taken) continue;
      const BlockSpec& block = plan.blocks[own.back()];
      moves.users += std::exchange(node_of_group[block.row_group], n) != n;
      moves.items += std::exchange(node_of_group[block.column_group], n) != n;
      ++moves.blocks[n], ++assigned;
      for (uint32_t other = 0; other < nodes; ++other) {
        moves.shared +=
            other != n && std::any_of(held[other].begin(), held[other].end(), [&](uint32_t b) {
              const BlockSpec& o = plan.blocks[b];
              return o.row_group == block.row_group || o.column_group == block.column_group;
            });
      }
    }
    for (uint32_t n = 0; n < nodes; ++n) {
      for (const uint32_t b : std::exchange(held[n], {})) grid.end_use(b);
    }
  }
  return moves;
}

TEST(Grid, A_row_does_not_move_if_it_has_too_few_examples_to_be_worth_the_cost) {
  EXPECT_GT(simulate_grid_passes(12, 7, {1, 0.5}, 1).users, 0U);
  for (const int passes : {1, 2})
    EXPECT_EQ(simulate_grid_passes(12, 7, {1, 0.5}, passes, 300).users, 0U);
}

TEST(Grid, Users_stay_and_items_visit_each_node_about_once) {
  for (const uint32_t nodes : {2U, 4U, 8U, 16U}) {
    const uint32_t groups = std::max(21U, 3 * nodes + 1);
    const Moves moves = simulate_grid_passes((groups + nodes - 1) / nodes * nodes, groups,
                                             std::vector<double>(nodes, 1), 3);
    EXPECT_EQ(moves.users, 0U) << nodes;
    EXPECT_LE(moves.items, groups * nodes) << nodes;
    EXPECT_LE(moves.shared, 5U) << nodes;
  }
}

TEST(Grid, A_slow_node_gets_fewer_blocks) {
  const Moves moves = simulate_grid_passes(21, 21, {1, 1, 1, 0.25}, 3);
  // The slow node gets one row, because two would take it longer than seven take the others.
  EXPECT_EQ(moves.blocks[3], 21U);
  EXPECT_LE(std::ranges::max(moves.blocks), 7U * 21);
}

TEST(Grid, A_node_that_is_too_slow_for_one_row_is_retried_after_longer_and_longer_pauses) {
  std::vector<int> passes_with_work;
  for (int passes = 1; passes <= 20; ++passes) {
    const size_t blocks = simulate_grid_passes(8, 13, {1, 1, 1, 0.05}, passes).blocks[3];
    EXPECT_LE(blocks, 3U);  // the other nodes take the rest of the row's 13 blocks
    if (blocks > 0) passes_with_work.push_back(passes);
  }
  EXPECT_EQ(passes_with_work, (std::vector{1, 3, 6, 11, 20}));
}

// After a failure or a resume only a part of the pass is left. Node 0 has one block in it, and runs
// out before the requests of the others have arrived, which says nothing about their speeds.
TEST(Grid, The_rest_of_an_interrupted_pass_does_not_decide_who_gets_the_rows) {
  constexpr uint32_t kNodes = 4, kColumns = 13;
  const BlockPlan plan = users_and_items(kNodes, kColumns);
  Grid grid(plan, kNodes);
  auto rest = grid.begin({0, kColumns, 2 * kColumns, 3 * kColumns}, 1);
  EXPECT_EQ(grid.take(rest, NodeId{0}, {}, NumberSet(kNodes)), 0U);
  grid.take(rest, NodeId{0}, 0, NumberSet(kNodes));

  std::vector<uint32_t> all(plan.blocks.size());
  std::iota(all.begin(), all.end(), 0U);
  auto whole = grid.begin(all, 2);
  for (uint32_t node = 0; node < kNodes; ++node) {
    const auto block = grid.take(whole, NodeId{node}, {}, NumberSet(kNodes));
    ASSERT_TRUE(block) << "node " << node << " gets no work";
    EXPECT_EQ(plan.blocks[*block].row_group, node);
  }
}

TEST(Grid, A_node_starts_with_the_rows_whose_home_it_is) {
  BlockPlan plan = users_and_items(4, 7);
  plan.homes = {1, 1, 0, 0};
  std::vector<uint32_t> all(plan.blocks.size());
  std::iota(all.begin(), all.end(), 0U);
  Grid grid(plan, 2);
  auto left = grid.begin(all, 1);
  for (uint32_t turn = 0; turn < all.size(); ++turn) {
    const auto block = grid.take(left, NodeId{turn % 2}, {}, NumberSet(2));
    EXPECT_EQ(plan.homes[plan.blocks[block.value()].row_group], turn % 2);
  }
}

TEST(Grid, Blocks_whose_groups_are_in_use_are_assigned_only_when_no_others_are_left) {
  const BlockPlan plan = users_and_items(2, 2);
  Grid grid(plan, 2);
  auto left = grid.begin({0, 1, 2}, 1);
  EXPECT_EQ(grid.take(left, NodeId{0}, {}, NumberSet(2)), 0U);  // both of its groups are at node 0
  grid.use(0, NodeId{0});
  EXPECT_EQ(grid.take(left, NodeId{1}, {}, NumberSet(2)), 2U);
  EXPECT_EQ(grid.take(left, NodeId{1}, {}, NumberSet(2)), std::nullopt);  // left for node 0
  EXPECT_EQ(grid.take(left, NodeId{0}, {}, NumberSet(2)), 1U);
}

}  // namespace
}  // namespace hemiola
