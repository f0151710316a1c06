#include "hemiola/average/groups/plan.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "hemiola/core/random.h"

namespace hemiola {
namespace {

TEST(GroupPlan, There_are_as_few_groups_as_possible_and_their_sizes_differ_by_at_most_one) {
  for (uint32_t n = 1; n <= 40; ++n) {
    for (uint32_t m = 1; m <= 12; ++m) {
      const GroupPlan plan = first_plan(Pools(n), m);
      EXPECT_TRUE(valid_plan(plan, n));
      EXPECT_EQ(plan.groups.size(), (n + m - 1) / m);
      size_t least = n, most = 0;
      for (const auto& group : plan.groups) {
        least = std::min(least, group.size());
        most = std::max(most, group.size());
      }
      EXPECT_LE(most, m);
      EXPECT_LE(most - least, 1u);
    }
  }
}

TEST(GroupPlan, The_first_plan_groups_consecutive_workers) {
  EXPECT_EQ(first_plan(Pools(5), 3).groups, (Groups{{0, 1}, {2, 3, 4}}));
  EXPECT_EQ(first_plan(Pools(5), 3).group_of(WorkerId{3}), 1u);
  EXPECT_EQ(first_plan(Pools(5), 3).controller(1), WorkerId{2});
}

Pools pools_on(const std::vector<uint64_t>& machines, uint32_t workers_per_node = 1) {
  const auto nodes = static_cast<uint32_t>(machines.size());
  return pools_of({NodeId{0}, nodes, workers_per_node}, MachineMap(nodes, machines));
}

TEST(GroupPlan, Only_machines_with_a_single_node_share_groups) {
  EXPECT_EQ(first_plan(pools_on({7, 8, 7, 9, 5, 9, 9, 9, 9, 9}), 4).groups,
            (Groups{{1, 4}, {0, 2}, {3, 5, 6}, {7, 8, 9}}));
  EXPECT_EQ(first_plan(pools_on({7, 8, 7}, 2), 4).groups, (Groups{{2, 3}, {0, 1, 4, 5}}));
  EXPECT_EQ(pools_on({9, 3, 5, 4, 1}), Pools(5));
  EXPECT_EQ(pools_on({9, 9, 9, 9, 9}), Pools(5));
}

TEST(GroupPlan, A_plan_by_speed_moves_no_worker_out_of_its_pool) {
  const Pools pools = pools_on({1, 1, 1, 1, 2, 2, 2, 2});
  const std::vector<double> seconds{1, 6, 1, 6, 6, 1, 6, 1};
  EXPECT_EQ(plan_by_speed(first_plan(pools, 2), pools, seconds, 3).groups,
            (Groups{{0, 2}, {1, 3}, {5, 7}, {4, 6}}));
  EXPECT_FALSE(decide_regrouping(first_plan(pools, 4), pools, 4, seconds, 3).plan);
}

TEST(GroupPlan, A_plan_by_speed_groups_equally_fast_workers) {
  const std::vector<double> seconds{1, 6, 1, 6, 1, 6, 1, 6};
  const GroupPlan plan = plan_by_speed(first_plan(Pools(8), 4), Pools(8), seconds, 3);
  EXPECT_EQ(plan.number, 1u);
  EXPECT_EQ(plan.groups, (Groups{{0, 2, 4, 6}, {1, 3, 5, 7}}));
  EXPECT_EQ(plan, plan_by_speed(first_plan(Pools(8), 4), Pools(8), seconds, 3));
}

TEST(GroupPlan, A_plan_by_speed_is_valid_and_keeps_the_group_sizes_for_any_speeds) {
  Random random(1);
  for (uint32_t n = 1; n <= 30; ++n) {
    GroupPlan plan = first_plan(Pools(n), 1 + n % 5);
    for (int round = 0; round < 5; ++round) {
      std::vector<double> seconds;
      for (uint32_t w = 0; w < n; ++w) seconds.push_back(static_cast<double>(random.below(3)));
      const GroupPlan next = plan_by_speed(plan, Pools(n), seconds, 7);
      ASSERT_TRUE(valid_plan(next, n));
      EXPECT_EQ(next.number, plan.number + 1);
      for (size_t g = 0; g < plan.groups.size(); ++g) {
        EXPECT_EQ(next.groups[g].size(), plan.groups[g].size());
      }
      plan = next;
    }
  }
}

TEST(GroupPlan, A_plan_is_valid_only_if_each_worker_is_in_exactly_one_sorted_nonempty_group) {
  EXPECT_TRUE(valid_plan({0, {{0, 2}, {1}}}, 3));
  EXPECT_FALSE(valid_plan({0, {{0, 2}}}, 3));
  EXPECT_FALSE(valid_plan({0, {{0, 1}, {1, 2}}}, 3));
  EXPECT_FALSE(valid_plan({0, {{0, 1}, {2, 3}}}, 3));
  EXPECT_FALSE(valid_plan({0, {{0, 1, 2}, {}}}, 3));
  EXPECT_FALSE(valid_plan({0, {{1, 0}, {2}}}, 3));
}

TEST(GroupPlan, Steps_per_second_depend_on_the_slowest_member_that_is_waited_for) {
  const GroupPlan plan = first_plan(Pools(4), 4);
  const std::vector<double> seconds{1, 1, 1, 4};
  EXPECT_DOUBLE_EQ(steps_per_second(plan, 4, seconds), 1);
  EXPECT_DOUBLE_EQ(steps_per_second(plan, 3, seconds), 3.25);
}

TEST(GroupPlan, Workers_are_regrouped_only_when_it_is_worth_it) {
  const GroupPlan plan = first_plan(Pools(8), 4);
  const auto mixed =
      decide_regrouping(plan, Pools(8), 4, std::vector<double>{1, 6, 1, 6, 1, 6, 1, 6}, 1);
  ASSERT_TRUE(mixed.plan);
  EXPECT_EQ(mixed.reason, "groups of equally fast workers would make 3.50 times the steps");
  EXPECT_FALSE(
      decide_regrouping(*mixed.plan, Pools(8), 4, std::vector<double>{1, 6, 1, 6, 1, 6, 1, 6}, 1)
          .plan);
  EXPECT_FALSE(
      decide_regrouping(plan, Pools(8), 4, std::vector<double>{1, 1.02, 1, 1, 1, 1.03, 1, 1}, 1)
          .plan);
  const auto unknown =
      decide_regrouping(plan, Pools(8), 4, std::vector<double>{1, 6, 0, 6, 1, 6, 1, 6}, 1);
  EXPECT_FALSE(unknown.plan);
  EXPECT_EQ(unknown.reason, "not all speeds are known");
}

TEST(GroupPlan, The_decision_to_close_a_round_and_its_reason_follow_from_the_group_state) {
  struct Case {
    GroupState state;
    bool close;
    const char* reason;
  };
  const Case cases[] = {
      {{.members = 4, .ready = 4, .quorum = 4}, true, "all were ready"},
      {{.members = 4, .ready = 3, .quorum = 4}, false, "3 of 4 are ready, 4 are wanted"},
      {{.members = 4, .ready = 3, .quorum = 3}, true, "3 of 4 were ready"},
      {{.members = 4, .ready = 2, .idle = 1, .quorum = 3}, true, "3 of 4 were ready or idle"},
      {{.members = 4, .ready = 1, .idle = 3, .quorum = 4},
       true,
       "all that had work left were ready"},
      {{.members = 4, .idle = 4, .quorum = 2}, false, "nobody is ready"},
      {{.members = 4, .idle = 4, .quorum = 2, .mean_requested = true},
       true,
       "all were idle and another group asked for their mean"},
      {{.members = 4, .idle = 3, .quorum = 2, .mean_requested = true}, false, "nobody is ready"},
      {{.members = 2, .ready = 2, .quorum = 3}, true, "all were ready"},
      {{.members = 4, .ready = 2, .quorum = 2, .is_split = true},
       false,
       "2 of 4 are ready, but the others never meet them"},
      {{.members = 4, .ready = 2, .quorum = 4, .timed_out = true},
       true,
       "2 of 4 were ready when the time was up"},
      {{.members = 4, .ready = 1, .quorum = 4, .timed_out = true},
       false,
       "1 of 4 are ready, 4 are wanted"},
  };
  for (const Case& c : cases) {
    const CloseDecision decision = decide_close(c.state);
    EXPECT_EQ(decision.close, c.close);
    EXPECT_EQ(decision.reason, c.reason);
  }
}

TEST(GroupPlan, Trade_partners_are_mutual) {
  for (uint32_t groups = 1; groups <= 9; ++groups) {
    for (uint64_t round = 0; round < 20; ++round) {
      for (uint32_t g = 0; g < groups; ++g) {
        const uint32_t other = trade_partner(g, groups, round, 5);
        EXPECT_EQ(trade_partner(other, groups, round, 5), g);
      }
    }
  }
}

TEST(GroupPlan, At_most_one_group_has_no_partner_and_all_pairs_of_groups_eventually_trade) {
  for (const uint32_t groups : {1u, 7u, 8u}) {
    std::set<std::pair<uint32_t, uint32_t>> met;
    for (uint64_t round = 0; round < 100; ++round) {
      uint32_t alone = 0;
      for (uint32_t g = 0; g < groups; ++g) {
        const uint32_t other = trade_partner(g, groups, round, 3);
        alone += other == g;
        if (other != g) met.insert({g, other});
      }
      EXPECT_EQ(alone, groups % 2);
    }
    EXPECT_EQ(met.size(), groups * (groups - 1));
  }
}

TEST(GroupPlan, Blocks_are_contiguous_and_cover_all_values) {
  for (size_t values = 1; values < 50; ++values) {
    for (size_t parts = 1; parts < 12; ++parts) {
      size_t at = 0;
      for (size_t i = 0; i < parts; ++i) {
        const Block block = block_of(values, i, parts);
        EXPECT_EQ(block.from, at);
        EXPECT_LE(block.count, values / parts + 1);
        at = block.end();
      }
      EXPECT_EQ(at, values);
    }
  }
  EXPECT_EQ(overlap({2, 5}, {4, 9}), (Block{4, 3}));
  EXPECT_EQ(overlap({2, 2}, {4, 9}).count, 0u);
}

}  // namespace
}  // namespace hemiola
