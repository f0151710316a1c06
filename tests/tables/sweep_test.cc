// Runs the visibility oracle with many seeds for each scheme in the simulator, with delays, lost
// connections, one-way partitions, frozen nodes and slow nodes. Negative controls check that it
// notices deliberate defects.
#include "tests/tables/sweep.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <iostream>

#include "tests/support/seeds.h"

namespace hemiola::oracle {

namespace {

class Sweep : public testing::TestWithParam<const char*> {};

TEST_P(Sweep, Every_read_sees_what_the_scheme_promises) {
  uint64_t reads = 0, events = 0;
  const Seeds all = seeds(100, 1700);
  for (const uint64_t seed : all) {
    const std::string replay_command = replay(seed);
    const Plan plan = varied_plan(seed, GetParam());
    const Outcome result = run(plan, random_world(seed, plan.nodes));
    ASSERT_EQ(result.violation, "") << replay_command;
    const StalenessRule rule = plan.tables[0].staleness;
    if (rule.bounded() && rule.bound >= 1) {
      ASSERT_LE(result.ledger.max_inexact_cells,
                2u * static_cast<uint64_t>(rule.bound) * (plan.workers() - 1))
          << "too many inexact cells for the bound 2s(P - 1) of Ho et al., seed " << seed;
    }
    reads += result.ledger.reads;
    events += result.world.events;
  }
  std::cout << GetParam() << ": " << all.size() << " seeds, " << reads << " reads checked, "
            << events << " events\n";
}

INSTANTIATE_TEST_SUITE_P(Schemes, Sweep,
                         testing::Values("bsp strict", "bsp", "ssp(1)", "ssp(3)", "essp(0)",
                                         "essp(2)", "async"),
                         [](const auto& scheme) {
                           std::string name = scheme.param;
                           std::erase_if(name, [](char c) { return !std::isalnum(c); });
                           return name;
                         });

// Enough rows and clocks for the nodes to notice the backlog, and to suspend their subscriptions.
std::string violation_on_a_slow_link(uint64_t seed, Sabotage sabotage) {
  Plan plan = random_plan(seed, seed % 2 ? "essp(1)" : "essp(2)");
  plan.nodes = 2 + static_cast<uint32_t>(seed % 3);
  plan.rows = 120, plan.rows_per_read = 30, plan.pushes = 60;
  plan.phases = 2, plan.ticks = 8, plan.intents = 0.3;
  plan.tables.resize(1);
  plan.tables[0].sabotage = sabotage;
  sim::WorldOptions world = random_world(seed, plan.nodes);
  world.network.nic_bytes_per_second = 1e6;
  return run(plan, std::move(world)).violation;
}

TEST(SweepBacklog, Reads_stay_fresh_enough_when_refreshes_give_way) {
  for (const uint64_t seed : seeds(12, 300))
    ASSERT_EQ(violation_on_a_slow_link(seed, Sabotage::none), "") << replay(seed);
  // Here a suspension begins between the answers to two pulls of the same row.
  EXPECT_EQ(violation_on_a_slow_link(77, Sabotage::none), "");
  int caught = 0;
  for (uint64_t seed = 1; seed <= 8; ++seed)
    caught += !violation_on_a_slow_link(seed, Sabotage::unsubscribed_late).empty();
  EXPECT_GE(caught, 2);
}

TEST(SweepSeeds, The_same_seed_gives_an_identical_run) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    const Plan plan = varied_plan(seed, "essp(2)");
    const Outcome first = run(plan, random_world(seed, plan.nodes));
    const Outcome second = run(plan, random_world(seed, plan.nodes));
    EXPECT_EQ(first.world.trace_hash, second.world.trace_hash) << seed;
    EXPECT_EQ(first.ledger.hashes, second.ledger.hashes) << seed;
  }
}

TEST(SweepStrict, Strict_bsp_reads_identical_values_under_different_delays) {
  for (uint64_t seed = 1; seed <= 30; ++seed) {
    Plan plan = varied_plan(seed, "bsp strict");
    plan.nodes = 3;
    const Outcome one = run(plan, random_world(seed, plan.nodes));
    const Outcome other = run(plan, random_world(seed + 1000, plan.nodes));
    ASSERT_EQ(one.violation + other.violation, "") << seed;
    EXPECT_EQ(one.ledger.hashes, other.ledger.hashes) << seed;
  }
}

TEST(SweepEager, Eager_refresh_gives_lower_staleness_than_refresh_on_demand) {
  double lazy = 0, eager = 0;
  for (uint64_t seed = 1; seed <= 40; ++seed) {
    for (const bool push : {false, true}) {
      Plan plan = random_plan(seed, push ? "essp(4)" : "ssp(4)");
      plan.nodes = 3;
      plan.ticks = 12;
      sim::WorldOptions fault_free;
      fault_free.seed = seed;
      const Outcome result = run(plan, fault_free);
      ASSERT_EQ(result.violation, "") << seed;
      const double mean = static_cast<double>(result.ledger.staleness_sum) /
                          static_cast<double>(result.ledger.staleness_count);
      (push ? eager : lazy) += mean / 40;
    }
  }
  std::cout << "mean staleness: ssp(4) " << lazy << ", essp(4) " << eager << "\n";
  EXPECT_LT(eager, 0.9 * lazy);
}

// The oracle must notice each deliberate defect within a few seeds.
struct Control {
  Sabotage sabotage;
  const char* scheme;
  const char* name;
};

class NegativeControl : public testing::TestWithParam<Control> {};

TEST_P(NegativeControl, The_defect_is_caught_by_the_oracle) {
  int caught = 0;
  const int tried = 40;
  std::string example;
  for (uint64_t seed = 1; seed <= tried; ++seed) {
    Plan plan = random_plan(seed, GetParam().scheme);
    plan.nodes = 3;
    plan.ticks = 5;
    for (auto& table : plan.tables) {
      table.sabotage = GetParam().sabotage;
    }
    const Outcome result = run(plan, random_world(seed, plan.nodes));
    if (result.violation.empty()) continue;
    ++caught;
    example = result.violation;
  }
  std::cout << caught << " of " << tried << " seeds caught it, e.g. " << example << "\n";
  EXPECT_GE(caught, tried / 4);
}

INSTANTIATE_TEST_SUITE_P(
    Controls, NegativeControl,
    testing::Values(Control{Sabotage::refresh_overwrites, "ssp(2)", "overwriting_refresh_ssp"},
                    Control{Sabotage::refresh_overwrites, "essp(2)", "overwriting_refresh_essp"},
                    Control{Sabotage::replay_skipped, "essp(2)", "replay_skipped_essp"},
                    Control{Sabotage::replay_skipped, "async", "replay_skipped_async"},
                    Control{Sabotage::bound_off_by_one, "bsp", "bound_off_by_one_bsp"},
                    Control{Sabotage::bound_off_by_one, "ssp(2)", "bound_off_by_one_ssp"},
                    Control{Sabotage::bound_off_by_one, "essp(1)", "bound_off_by_one_essp"},
                    Control{Sabotage::applied_twice, "async", "batch_applied_twice"},
                    Control{Sabotage::acked_but_lost, "bsp", "batch_acked_but_lost"}),
    [](const auto& scheme) { return scheme.param.name; });

}  // namespace
}  // namespace hemiola::oracle
