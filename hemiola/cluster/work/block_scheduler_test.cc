#include "hemiola/cluster/work/block_scheduler.h"

#include <gtest/gtest.h>

#include <functional>
#include <set>
#include <utility>

#include "hemiola/cluster/harness_test.h"
#include "hemiola/core/random.h"

namespace hemiola {
namespace {

std::shared_ptr<const BlockPlan> grid(uint32_t rows, uint32_t columns) {
  auto plan = std::make_shared<BlockPlan>();
  for (uint32_t b = 0; b < rows * columns; ++b) {
    plan->blocks.push_back({1, b / columns, b % columns});
  }
  return plan;
}

std::shared_ptr<const BlockPlan> ungrouped_plan(uint32_t blocks) {
  auto plan = std::make_shared<BlockPlan>();
  plan->blocks.resize(blocks);
  return plan;
}

using Assign = std::function<std::optional<uint32_t>(WorkerId, uint32_t pass)>;

// Workers request blocks in random order until all have finished the passes. Returns the first
// violation of an invariant, or "".
std::string first_violation_in_passes(const Assign& assign, uint32_t blocks, uint32_t workers,
                                      uint32_t passes, uint64_t seed) {
  Random random(seed);
  Invariants invariants;
  std::vector<uint32_t> pass(workers);
  for (uint32_t left = workers; left > 0;) {
    const WorkerId worker{static_cast<uint32_t>(random.below(workers))};
    uint32_t& p = pass[worker.value];
    if (p == passes) continue;
    const auto block = assign(worker, p);
    if (!block) {
      left -= ++p == passes;
      continue;
    }
    const std::string violation = invariants.block_assigned(worker, p, *block);
    if (!violation.empty()) return violation;
  }
  for (uint32_t p = 0; p < passes; ++p) {
    const auto assigned = invariants.assigned().find(p);
    const size_t count = assigned == invariants.assigned().end() ? 0 : assigned->second.size();
    if (count != blocks) return "pass " + std::to_string(p) + " assigned " + std::to_string(count);
  }
  return "";
}

// Returns the number of requests per worker in one pass over a grid that grows with the job.
double requests_for_grid(uint32_t workers, bool workers_reserve_columns) {
  BlockPlan plan = *grid(2 * workers, 3 * workers);
  plan.workers_reserve_columns = workers_reserve_columns;
  BlockScheduler scheduler(std::make_shared<BlockPlan>(plan), workers, 2);
  std::vector<int> assigned(plan.blocks.size());
  uint32_t requests = 0;
  for (; scheduler.any_left(0); ++requests) {
    for (const uint32_t block :
         scheduler.assign_blocks(WorkerId{requests % workers}, 0, 1, 0, 500)) {
      ++assigned[block];
    }
  }
  EXPECT_EQ(std::ranges::count(assigned, 1), std::ssize(assigned));
  return static_cast<double>(requests) / workers;
}

TEST(BlockScheduler, With_stripes_a_worker_needs_no_more_requests_in_a_larger_job) {
  EXPECT_LE(requests_for_grid(256, true), requests_for_grid(64, true));
  EXPECT_GT(requests_for_grid(64, false), 3 * requests_for_grid(16, false));
}

TEST(BlockScheduler, A_worker_gets_several_blocks_at_once_but_the_last_ones_singly) {
  for (const auto& plan : {ungrouped_plan(400), grid(20, 20)}) {
    BlockScheduler scheduler(plan, 2, 1);
    std::multiset<uint32_t> assigned;
    for (uint32_t turn = 0; scheduler.any_left(0); ++turn) {
      const auto blocks = scheduler.assign_blocks(WorkerId{turn % 2}, 0, 1, 0, 5);
      EXPECT_GE(blocks.size(), assigned.size() < 300 ? 5U : 0U);
      EXPECT_LE(blocks.size(), assigned.size() < 394 ? 5U : 1U);
      assigned.insert(blocks.begin(), blocks.end());
    }
    for (uint32_t b = 0; b < 400; ++b) EXPECT_EQ(assigned.count(b), 1U);
  }
}

TEST(BlockScheduler, Each_block_is_given_once_per_pass_whatever_the_schedule) {
  for (uint64_t seed = 0; seed < 500; ++seed) {
    Random random(seed);
    const auto plan = random.chance(0.7) ? grid(1 + static_cast<uint32_t>(random.below(6)),
                                                1 + static_cast<uint32_t>(random.below(6)))
                                         : ungrouped_plan(static_cast<uint32_t>(random.below(40)));
    const auto workers = static_cast<uint32_t>(1 + random.below(6));
    BlockScheduler scheduler(plan, workers, 1 + static_cast<uint32_t>(seed % 3));
    const Assign assign = [&](WorkerId w, uint32_t p) {
      return scheduler.next(w, p, mix(seed, p));
    };
    EXPECT_EQ(first_violation_in_passes(assign, static_cast<uint32_t>(plan->blocks.size()), workers,
                                        3, seed),
              "")
        << "seed " << seed;
  }
}

TEST(BlockScheduler, A_scheduler_that_gives_a_block_twice_is_caught) {
  const auto plan = grid(3, 3);
  BlockScheduler scheduler(plan, 2, 1);
  Random random(1);
  std::optional<uint32_t> last;
  const Assign assign = [&](WorkerId w, uint32_t p) {
    if (last && random.chance(0.1)) return last;
    const auto block = scheduler.next(w, p, 1);
    if (block) last = block;
    return block;
  };
  EXPECT_NE(first_violation_in_passes(assign, 9, 2, 3, 1), "");
}

TEST(BlockScheduler, A_scheduler_that_forgets_a_block_is_caught) {
  BlockScheduler scheduler(grid(3, 3), 2, 2);
  int count = 0;
  const Assign assign = [&](WorkerId w, uint32_t p) {
    const auto block = scheduler.next(w, p, 1);
    return ++count == 5 ? scheduler.next(w, p, 1) : block;
  };
  EXPECT_NE(first_violation_in_passes(assign, 9, 2, 3, 1), "");
}

TEST(BlockScheduler, Workers_on_a_larger_grid_rarely_share_a_row_or_column) {
  const uint32_t workers = 4;
  const auto plan = grid(8, 8);
  BlockScheduler scheduler(plan, workers, workers);
  Random random(3);
  std::vector<std::optional<uint32_t>> held(workers);
  size_t kept_row = 0;
  size_t clashes = 0;  // blocks assigned while their row or column was in use
  for (uint32_t pass = 0; pass < 10; ++pass) {
    for (int i = 0; i < 64; ++i) {
      const auto w = static_cast<uint32_t>(random.below(workers));
      const auto before = std::exchange(held[w], std::nullopt);
      const BlockSpec mine = plan->blocks[*scheduler.next(WorkerId{w}, pass, 5)];
      kept_row += before && plan->blocks[*before].row_group == mine.row_group;
      clashes += std::any_of(held.begin(), held.end(), [&](const auto& other) {
        return other && (plan->blocks[*other].row_group == mine.row_group ||
                         plan->blocks[*other].column_group == mine.column_group);
      });
      held[w] = mine.row_group * 8 + mine.column_group;
    }
    for (uint32_t w = 0; w < workers; ++w) scheduler.next(WorkerId{w}, pass, 5);
    held.assign(workers, std::nullopt);
  }
  EXPECT_LE(clashes, 640u / 10);
  EXPECT_GE(kept_row, 400u);
}

TEST(BlockScheduler, Blocks_without_groups_are_assigned_in_an_order_that_depends_on_the_seed) {
  const auto order = [](uint64_t seed, uint32_t pass) {
    BlockScheduler scheduler(ungrouped_plan(50), 1, 1);
    std::vector<uint32_t> blocks;
    while (const auto b = scheduler.next(WorkerId{0}, pass, mix(seed, pass))) blocks.push_back(*b);
    return blocks;
  };
  EXPECT_EQ(order(1, 0), order(1, 0));
  EXPECT_NE(order(1, 0), order(1, 1));
  EXPECT_NE(order(1, 0), order(2, 0));
}

TEST(BlockScheduler, No_more_workers_get_blocks_of_a_grid_than_it_has_columns) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    BlockScheduler scheduler(grid(32, 5), 32, 1 + seed % 2);
    const auto assign = [&](WorkerId worker, uint32_t pass) {
      const auto block = scheduler.next(worker, pass, mix(seed, pass));
      EXPECT_TRUE(!block || worker.value < 5);
      return block;
    };
    EXPECT_EQ(first_violation_in_passes(assign, 32 * 5, 32, 6, seed), "");
  }
}

TEST(BlockScheduler, Blocks_stay_with_their_node_unless_that_node_is_slow) {
  BlockPlan plan = *ungrouped_plan(60);
  plan.stays = true;
  BlockScheduler scheduler(std::make_shared<const BlockPlan>(plan), 6, 2);
  for (uint32_t turn = 0; turn < 2 * 60; ++turn) {
    const WorkerId worker{turn % 6};
    EXPECT_EQ(*scheduler.next(worker, turn / 60, 1) % 3, worker.value / 2);
  }
  for (uint32_t turn = 0; turn < 60; ++turn) {
    EXPECT_EQ(scheduler.next(WorkerId{0}, 2, 1).value() % 3 == 0, turn < 20);
  }
  EXPECT_FALSE(scheduler.any_left(2));
}

TEST(BlockScheduler, An_in_order_plan_keeps_its_order_under_dynamic_and_fixed_assignment) {
  BlockPlan plan = *ungrouped_plan(50);
  plan.in_order = true;
  BlockScheduler scheduler(std::make_shared<const BlockPlan>(plan), 2, 2);
  for (uint32_t pass = 0; pass < 2; ++pass) {
    for (uint32_t b = 0; b < 50; ++b) {
      EXPECT_EQ(scheduler.next(WorkerId{(b / 3) % 2}, pass, 9), b);
    }
  }
  EXPECT_EQ(fixed_share(7, 9, 0, WorkerId{1}, 3, true), (std::vector<uint32_t>{1, 4}));
}

TEST(BlockScheduler, A_pass_that_is_over_stays_over) {
  BlockScheduler scheduler(ungrouped_plan(2), 2, 1);
  EXPECT_TRUE(scheduler.next(WorkerId{0}, 0, 1));
  EXPECT_TRUE(scheduler.next(WorkerId{1}, 0, 1));
  EXPECT_FALSE(scheduler.next(WorkerId{0}, 0, 1));
  EXPECT_TRUE(scheduler.next(WorkerId{0}, 1, 1));
  EXPECT_TRUE(scheduler.next(WorkerId{1}, 1, 1));
  EXPECT_FALSE(scheduler.next(WorkerId{0}, 0, 1));
}

TEST(BlockScheduler, Fixed_shares_partition_the_blocks_and_their_order_varies_between_passes) {
  std::set<uint32_t> seen;
  for (uint32_t w = 0; w < 3; ++w) {
    for (uint32_t b : fixed_share(20, 7, 1, WorkerId{w}, 3)) {
      EXPECT_EQ(b % 3, w);
      EXPECT_TRUE(seen.insert(b).second);
    }
  }
  EXPECT_EQ(seen.size(), 20u);
  EXPECT_NE(fixed_share(20, 7, 1, WorkerId{0}, 1), fixed_share(20, 8, 2, WorkerId{0}, 1));
}

TEST(BlockScheduler, Different_plans_have_different_hashes) {
  BlockPlan plan = *grid(2, 2);
  const uint64_t hash = hash_of(plan);
  EXPECT_EQ(hash_of(*grid(2, 2)), hash);
  plan.in_order = true;
  EXPECT_NE(hash_of(plan), hash);
  plan.in_order = false;
  plan.blocks[1].examples = 2;
  EXPECT_NE(hash_of(plan), hash);
  EXPECT_NE(hash_of(*grid(4, 1)), hash);
}

}  // namespace
}  // namespace hemiola
