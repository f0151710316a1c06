#include "hemiola/steps/rows/placement.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "hemiola/core/random.h"

namespace hemiola::steps {
namespace {

// Memory is counted in partitions.
HolderFleet fleet_of(const std::vector<std::pair<uint64_t, uint64_t>>& domains_and_memory,
                     uint32_t copies = 2) {
  HolderFleet fleet{.copies = copies, .partition_bytes = 1};
  for (const auto& [domain, memory] : domains_and_memory)
    fleet.nodes.push_back({domain, {.room = memory, .limit = memory}});
  return fleet;
}

double load_of(uint32_t node, const std::vector<Holders>& holders) {
  return static_cast<double>(std::ranges::count_if(
      holders, [&](const Holders& pair) { return pair[0] == node || pair[1] == node; }));
}

TEST(RowPlacement, Shares_follow_the_speeds_but_no_machine_holds_a_partition_twice) {
  HolderFleet fleet = fleet_of({{0, 4000}, {1, 5000}, {2, 9000}});
  auto holders = settled(fleet, RowPlan{}.holders);
  EXPECT_NEAR(load_of(0, holders), 683, 3);
  fleet.nodes[0].speed = 4, fleet.nodes[1].speed = 2;
  holders = settled(fleet, holders);
  EXPECT_NEAR(load_of(0, holders), 1024, 3);
  EXPECT_NEAR(load_of(2, holders), 341, 3);
  const auto skewed =
      settled(fleet_of({{0, 9000}, {0, 9000}, {0, 9000}, {1, 9000}, {2, 9000}}), RowPlan{}.holders);
  EXPECT_NEAR(load_of(0, skewed), 341, 3);
  EXPECT_NEAR(load_of(3, skewed), 512, 3);
}

TEST(RowPlacement, A_fast_node_exceeds_its_share_of_the_memory_only_until_a_third_is_full) {
  for (const auto& [others, expected] : {std::pair{4000u, 200}, {1000u, 341}}) {
    HolderFleet fleet = fleet_of({{0, 600}, {1, others}, {2, others}, {3, others}});
    fleet.nodes[0].speed = 10;
    EXPECT_NEAR(load_of(0, settled(fleet, RowPlan{}.holders)), expected, 3);
  }
}

TEST(RowPlacement, Second_copies_give_way_when_memory_is_short) {
  HolderFleet fleet = fleet_of({{0, 1000}, {1, 1000}, {2, 1000}});
  auto holders = settled(fleet, RowPlan{}.holders);
  EXPECT_EQ(count_lacking(fleet, holders, 2), 0u);
  fleet.partition_bytes = 2;
  holders = settled(fleet, holders);
  EXPECT_EQ(count_lacking(fleet, holders, 1), 0u);
  EXPECT_GT(count_lacking(fleet, holders, 2), 0u);
  for (uint32_t node = 0; node < 3; ++node) EXPECT_LE(load_of(node, holders), 500);
}

TEST(RowPlacement, After_any_change_bounded_rounds_restore_the_copies_and_never_lose_the_last) {
  for (uint64_t seed = 0; seed < 60; ++seed) {
    Random random(seed);
    HolderFleet fleet = fleet_of({}, 1 + seed % 2);
    RowPlan plan;
    for (int change = 0; change < 6; ++change) {
      if (change > 2 && random.chance(0.6)) {
        fleet.nodes[1 + random.below(fleet.nodes.size() - 1)].is_leaving = true;
      } else {
        const uint64_t memory = 2000 + random.below(8000);
        fleet.nodes.push_back({random.below(3), {.room = memory, .limit = memory}});
        fleet.nodes.back().speed = random.uniform(0.2, 2);
      }
      if (change == 0) plan.holders = settled(fleet, plan.holders);
      for (int round = 0; !(plan.moves = plan_moves(fleet, plan.holders, 100)).empty(); ++round) {
        ASSERT_LT(round, 100) << seed;
        for (uint32_t node = 0; node < fleet.nodes.size(); ++node) {
          ASSERT_LE(std::ranges::count(plan.moves, node, &Move::source), 100);
          ASSERT_LE(std::ranges::count(plan.moves, node, &Move::receiver), 100);
        }
        const uint32_t lacking = count_lacking(fleet, plan.holders, 1);
        plan.carry_out_moves();
        ASSERT_LE(count_lacking(fleet, plan.holders, 1), lacking) << seed;
      }
      ASSERT_EQ(count_lacking(fleet, plan.holders, fleet.possible_copies()), 0u) << seed;
      for (const auto& [first, second] : plan.holders) {
        ASSERT_TRUE(fleet.possible_copies() < 2 ||
                    fleet.nodes[first].domain != fleet.nodes[second].domain)
            << seed;
      }
    }
  }
}

}  // namespace
}  // namespace hemiola::steps
