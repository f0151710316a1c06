// Runs many seeds for each placement and scheme. A node fails at a random moment during updates and
// its rows are restored from backups, while another node may fail and new nodes join. Negative
// controls check that the oracle notices deliberate defects.
#include "tests/tables/table_survival.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <iostream>

#include "tests/support/seeds.h"
#include "tests/tables/sweep.h"

namespace hemiola::survival {

namespace {

struct Case {
  const char* placement;
  const char* scheme;
};

std::string letters(std::string text) {
  std::erase_if(text, [](char c) { return !std::isalnum(c); });
  return text;
}
std::string name_of(const Case& c) { return letters(c.placement) + "_" + letters(c.scheme); }
std::string case_name(const testing::TestParamInfo<Case>& info) { return name_of(info.param); }

Scenario random_scenario(uint64_t seed, const Case& c, Random& random) {
  Scenario scenario;
  scenario.seed = seed;
  scenario.nodes = 2 + static_cast<uint32_t>(random.below(3));
  scenario.workers_per_node = 1 + static_cast<uint32_t>(random.below(2));
  scenario.rows =
      1 + static_cast<uint32_t>(random.chance(0.8) ? random.below(16) : random.below(300));
  scenario.clocks = 2 + static_cast<uint32_t>(random.below(30));
  scenario.barrier_every = random.chance(0.3) ? 3 : 0;
  scenario.table.staleness = parse_staleness(c.scheme);
  scenario.table.placement = parse_placement(c.placement);
  scenario.table.pace = random.chance(0.3) ? Duration{} : microseconds(random.below(20'000));
  // bf16 keeps whole numbers below 256; with few rows the counts grow beyond that.
  const bool coded =
      !scenario.table.staleness.strict && scenario.rows >= 6 && mix(seed, 13) % 3 == 0;
  if (coded) scenario.table.coding = parse_row_coding("bf16");
  return scenario;
}

Instant soon(Random& random, int64_t most_us) {
  return Instant{microseconds(static_cast<int64_t>(random.below(most_us))).ns};
}

struct FaultPlan {
  uint32_t changes = 1;       // of the membership
  bool kill = true;           // a node fails at each change
  bool once_started = false;  // but never before workers run
};

struct Totals {
  uint64_t reads = 0;
  uint64_t failures = 0;
  uint64_t lost = 0;
  uint64_t generations = 0;
};

constexpr Instant kNoEnd{seconds(600).ns};

// Runs generations: one with all nodes, then one without the failed node, perhaps with a new one,
// in which another node fails. The last one has no failures, and then everything is counted.
Totals run_generations(SimulatedCluster& cluster, uint64_t seed, Random& random,
                       const FaultPlan& fault_plan) {
  Totals totals;
  uint32_t newcomer = cluster.scenario().nodes;
  for (uint32_t failure = 0; failure < fault_plan.changes; ++failure) {
    const auto nodes = static_cast<uint32_t>(cluster.present_nodes().size());
    auto world = oracle::random_world(mix(seed, 5, failure), nodes);
    std::vector<SimulatedCluster::Kill> kills;
    const Instant at = soon(random, 30'000);
    const Instant end = at + microseconds(static_cast<int64_t>(random.below(30'000)));
    const uint32_t victim = cluster.present_nodes()[random.below(nodes)].name;
    const bool once_started =
        fault_plan.once_started || cluster.is_needed(victim) || random.chance(0.5);
    if (nodes > 1 && fault_plan.kill) kills.push_back({victim, at, once_started});
    cluster.run_generation(world, kills, once_started ? end + milliseconds(80) : end);
    ++totals.generations;
    totals.failures += nodes - cluster.present_nodes().size();
    if (newcomer < cluster.scenario().nodes + cluster.scenario().newcomers)
      cluster.join(newcomer++);
  }
  const auto nodes = static_cast<uint32_t>(cluster.present_nodes().size());
  const auto last = cluster.run_generation(oracle::random_world(mix(seed, 6), nodes), {}, kNoEnd);
  if (!last.finished) throw Violation("stuck: " + last.stuck);
  cluster.check_rows(oracle::random_world(mix(seed, 7), nodes));
  totals.reads = cluster.reads();
  totals.lost = cluster.lost();
  return totals;
}

class Survival : public testing::TestWithParam<Case> {
 protected:
  // Runs all seeds. `shape` adapts the random scenario and returns what will happen.
  template <class F>
  Totals sweep(F&& shape) {
    Totals all;
    for (const uint64_t seed : seeds_) {
      const std::string again = replay(seed);
      Random random(mix(seed, 11));
      Scenario scenario = random_scenario(seed, GetParam(), random);
      const FaultPlan fault_plan = shape(scenario, random);
      try {
        SimulatedCluster cluster(scenario);
        const Totals totals = run_generations(cluster, seed, random, fault_plan);
        all.reads += totals.reads, all.failures += totals.failures;
        all.lost += totals.lost, all.generations += totals.generations;
      } catch (const std::exception& violation) {
        ADD_FAILURE() << violation.what() << "\n" << again;
        return all;
      }
    }
    std::cout << all.failures << " failures in " << all.generations << " generations, " << all.reads
              << " rows read, " << all.lost << " lost\n";
    return all;
  }

  const Seeds seeds_ = seeds(40, 70);
};

TEST_P(Survival, With_two_copies_one_failure_at_a_time_loses_and_doubles_nothing) {
  const Totals totals = sweep([](Scenario& scenario, Random& random) {
    scenario.copies = 2;
    scenario.newcomers = static_cast<uint32_t>(random.below(3));
    return FaultPlan{.changes = 1 + static_cast<uint32_t>(random.below(3))};
  });
  EXPECT_EQ(totals.lost, 0u);
  if (seeds_.size() > 10) {
    EXPECT_GT(totals.failures, 0u);
  }
}

TEST_P(Survival, Nodes_that_come_at_any_moment_lose_and_double_nothing_with_one_copy) {
  const Totals totals = sweep([](Scenario& scenario, Random& random) {
    scenario.copies = 1;
    scenario.newcomers = 2;
    return FaultPlan{.changes = 1 + static_cast<uint32_t>(random.below(3)), .kill = false};
  });
  EXPECT_EQ(totals.lost, 0u);
}

TEST_P(Survival, With_one_copy_only_the_rows_of_a_failed_node_are_reset) {
  const Totals totals = sweep([](Scenario& scenario, Random& random) {
    scenario.copies = 1;
    scenario.newcomers = static_cast<uint32_t>(random.below(2));
    return FaultPlan{.changes = 1, .once_started = true};
  });
  if (seeds_.size() > 10) {
    EXPECT_GT(totals.lost, 0u);
  }
}

// The table counts as large, so its rows move behind the training in many slices. Generations end
// meanwhile. A node may fail at any time, unless it has the last copy of rows. Returns how many
// generations ended with due rows.
uint32_t run_with_migrations(uint64_t seed, const Case& c, Sabotage sabotage = Sabotage::none) {
  Random random(mix(seed, 14));
  Scenario scenario = random_scenario(seed, c, random);
  scenario.nodes = 3 + static_cast<uint32_t>(random.below(3));
  scenario.newcomers = 2;
  scenario.rows = 40 + static_cast<uint32_t>(random.below(200));
  scenario.table.large_bytes = random.below(800);
  scenario.table.sabotage = sabotage;
  SimulatedCluster cluster(scenario);
  uint32_t newcomer = scenario.nodes, cut_short = 0;
  for (uint32_t change = 0; change < 6; ++change) {
    const auto nodes = static_cast<uint32_t>(cluster.present_nodes().size());
    const int64_t most_us = random.chance(0.2) ? 900'000 : random.chance(0.5) ? 60'000 : 10'000;
    const Instant end = soon(random, most_us);
    std::vector<SimulatedCluster::Kill> kills;
    const uint32_t victim = cluster.present_nodes()[random.below(nodes)].name;
    if (!cluster.is_needed(victim) && random.chance(0.7))
      kills.push_back({victim, Instant{end.ns / 10 * 9}});
    cluster.run_generation(oracle::random_world(mix(seed, 5, change), nodes), kills, end);
    cut_short += cluster.moving();
    if (newcomer < scenario.nodes + scenario.newcomers && random.chance(0.4))
      cluster.join(newcomer++);
  }
  if (run_generations(cluster, seed, random, {.changes = 0}).lost != 0)
    throw Violation("rows were lost");
  return cut_short;
}

TEST_P(Survival, Rows_that_move_behind_the_training_lose_and_double_nothing) {
  const Seeds some = seeds(20, 70);
  uint32_t cut_short = 0;
  for (const uint64_t seed : some) {
    const std::string again = replay(seed);
    ASSERT_NO_THROW(cut_short += run_with_migrations(seed, GetParam())) << again;
  }
  EXPECT_GE(cut_short, some.size() / 4);
}

TEST(SurvivalOnTheMove, Defects_are_caught) {
  for (const Sabotage sabotage : {Sabotage::due_rows_used, Sabotage::freed_too_soon}) {
    uint32_t caught = 0;
    for (uint64_t seed = 1; seed <= 20; ++seed) {
      try {
        run_with_migrations(seed, {"static", "async"}, sabotage);
      } catch (const Violation&) {
        ++caught;
      }
    }
    EXPECT_GE(caught, 5u) << static_cast<int>(sabotage);
  }
}

// The network is calm, so the test knows which changes belong to the last round.
TEST_P(Survival, Of_a_failed_node_only_the_last_changes_are_lost) {
  for (const uint64_t seed : seeds(11, 11)) {
    const std::string again = replay(seed);
    Random random(mix(seed, 12));
    Scenario scenario = random_scenario(seed, GetParam(), random);
    scenario.table.pace = milliseconds(2);
    scenario.clocks = 150;
    scenario.lag = milliseconds(50);
    SimulatedCluster cluster(scenario);
    try {
      const uint32_t victim = static_cast<uint32_t>(random.below(scenario.nodes));
      const Instant at{milliseconds(80 + static_cast<int64_t>(random.below(60))).ns};
      sim::WorldOptions world;
      world.seed = seed;
      cluster.run_generation(world, {{victim, at, false}}, at + milliseconds(5));
      cluster.shorten(5);
      ASSERT_EQ(cluster.present_nodes().size(), scenario.nodes - 1);
      const auto last = cluster.run_generation(world, {}, kNoEnd);
      ASSERT_TRUE(last.finished) << last.stuck;
      cluster.check_rows(world);
    } catch (const std::exception& violation) {
      FAIL() << violation.what() << "\n" << again;
    }
  }
}

TEST_P(Survival, What_is_remembered_does_not_grow_with_time) {
  TableStateMachine::Remembered most[2];
  for (const uint32_t longer : {0, 1}) {
    Random random(5);
    Scenario scenario = random_scenario(7, GetParam(), random);
    scenario.nodes = 3;
    scenario.rows = 30;
    scenario.table.pace = milliseconds(2);
    scenario.clocks = longer == 0 ? 40 : 400;
    SimulatedCluster cluster(scenario);
    sim::WorldOptions world;
    world.seed = 7;
    ASSERT_TRUE(cluster.run_generation(world, {}, kNoEnd).finished);
    most[longer] = cluster.most();
    EXPECT_EQ(cluster.left().journal_bytes, 0u);
    EXPECT_EQ(cluster.left().migrations, 0u);
  }
  EXPECT_LT(most[1].units, 2 * most[0].units + 200);
  EXPECT_LT(most[1].journal_bytes, 2 * most[0].journal_bytes + 10'000);
  EXPECT_LT(most[1].migrations, 2 * most[0].migrations + 30);
}

struct Control {
  Sabotage sabotage;
  Case what;
  const char* name;
};
class SurvivalControl : public testing::TestWithParam<Control> {};

TEST_P(SurvivalControl, Is_caught_by_a_storm) {
  constexpr uint64_t tried = 40;
  uint64_t caught = 0;
  std::string example;
  for (uint64_t seed = 1; seed <= tried; ++seed) {
    Random random(mix(seed, 11));
    Scenario scenario = random_scenario(seed, GetParam().what, random);
    scenario.nodes = std::max(scenario.nodes, 3U);
    scenario.table.sabotage = GetParam().sabotage;
    try {
      SimulatedCluster cluster(scenario);
      run_generations(cluster, seed, random, {.changes = 2, .once_started = true});
    } catch (const std::exception& violation) {
      ++caught;
      example = violation.what();
    }
  }
  std::cout << caught << " of " << tried << " seeds caught it, e.g. " << example << "\n";
  EXPECT_GE(caught, tried / 4);
}

INSTANTIATE_TEST_SUITE_P(
    Controls, SurvivalControl,
    testing::Values(
        Control{Sabotage::backup_skipped, {"static", "ssp(2)"}, "backup_skipped"},
        Control{Sabotage::backup_skipped, {"intent", "async"}, "backup_skipped_of_moving_rows"},
        Control{Sabotage::units_forgotten, {"static", "ssp(2)"}, "units_forgotten"},
        Control{Sabotage::units_forgotten, {"relocate", "async"}, "units_forgotten_of_moving_rows"},
        Control{Sabotage::stale_copy_wins, {"relocate", "async"}, "stale_copy_wins"}),
    [](const auto& control) { return control.param.name; });

const Case kCases[] = {
    {"static", "bsp"},    {"static", "bsp strict"},   {"static", "ssp(2)"},   {"static", "essp(2)"},
    {"static", "async"},  {"relocate", "bsp"},        {"relocate", "ssp(2)"}, {"relocate", "async"},
    {"nups", "bsp"},      {"nups", "essp(2)"},        {"nups", "async"},      {"intent", "bsp"},
    {"intent", "ssp(2)"}, {"intent", "essp(2)"},      {"rotate", "async"},    {"rotate", "ssp(2)"},
    {"intent", "async"},  {"replicate(3)", "ssp(2)"}, {"replicate", "async"}};

INSTANTIATE_TEST_SUITE_P(Sweep, Survival, testing::ValuesIn(kCases), case_name);

}  // namespace
}  // namespace hemiola::survival
