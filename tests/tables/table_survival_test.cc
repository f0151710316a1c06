// Runs many seeds for each placement and scheme. A node fails at a random moment during updates and
// its rows are restored from backups, while another node may fail and nodes leave and join.
// Negative controls check that the oracle notices deliberate defects.
#include "tests/tables/table_survival.h"

#include <fmt/format.h>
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

std::string alphanumeric(std::string text) {
  std::erase_if(text, [](char c) { return !std::isalnum(c); });
  return text;
}
std::string name_of(const Case& c) {
  return alphanumeric(c.placement) + "_" + alphanumeric(c.scheme);
}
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
  scenario.table.sync_interval =
      random.chance(0.3) ? Duration{} : microseconds(random.below(20'000));
  // bf16 represents whole numbers exactly only up to 256, and with few rows the counts exceed that.
  const bool compressed =
      !scenario.table.staleness.strict && scenario.rows >= 6 && mix(seed, 13) % 3 == 0;
  if (compressed) scenario.table.coding = parse_row_coding("bf16");
  scenario.secures = mix(seed, 16) % 2 == 0;
  return scenario;
}

Scenario varied_scenario(uint64_t seed, const Case& c, Random& random) {
  Scenario scenario = random_scenario(seed, c, random);
  scenario.variation = oracle::random_variation(seed, name_of(c));
  scenario.variation.copies = 2;
  if (scenario.variation.many_nodes == 0) return scenario;
  scenario.nodes = scenario.variation.many_nodes;
  scenario.workers_per_node = 1;
  scenario.clocks = std::min(scenario.clocks, 8U);
  return scenario;
}

std::string describe(const SimulatedCluster& cluster) {
  const Scenario& scenario = cluster.scenario();
  return fmt::format("in generation {}; began with {} nodes x {} workers, {} rows, {}\n",
                     cluster.generations(), scenario.nodes, scenario.workers_per_node,
                     scenario.rows, scenario.variation.describe());
}

uint32_t random_member(const SimulatedCluster& cluster, Random& random) {
  return cluster.members()[random.below(cluster.members().size())].name;
}

Instant random_instant(Random& random, int64_t max_us) {
  return Instant{microseconds(static_cast<int64_t>(random.below(max_us))).ns};
}

struct FaultPlan {
  uint32_t changes = 1;       // the number of membership changes
  bool kill = true;           // a node fails at each change
  bool once_started = false;  // failures wait until the workers have started
  double leave_chance = 0;    // probability that a node leaves gracefully at a change
};

struct Totals {
  uint64_t reads = 0;
  uint64_t failures = 0;
  uint64_t lost = 0;
  uint64_t generations = 0;
};

constexpr Instant kNoEnd{seconds(600).ns};

// Runs the last generations without node failures, and then checks all rows and their backups.
void finish_and_check(SimulatedCluster& cluster, uint64_t seed) {
  cluster.run_until_balanced(oracle::random_world(mix(seed, 6), cluster.participant_count()));
  cluster.check_rows(oracle::random_world(mix(seed, 7), cluster.participant_count()));
}

// Runs one generation for each change of the plan. A node may fail during the generation, and nodes
// may join or leave after it. Returns the number of failures.
uint64_t run_generations(SimulatedCluster& cluster, uint64_t seed, Random& random,
                         const FaultPlan& fault_plan) {
  uint64_t failures = 0;
  for (uint32_t change = 0; change < fault_plan.changes; ++change) {
    const size_t nodes = cluster.members().size();
    auto world = oracle::random_world(mix(seed, 5, change), cluster.participant_count());
    std::vector<SimulatedCluster::Kill> kills;
    const Instant at = random_instant(random, 30'000);
    const Instant end = at + microseconds(static_cast<int64_t>(random.below(30'000)));
    const uint32_t victim = random_member(cluster, random);
    const bool once_started =
        fault_plan.once_started || cluster.is_needed(victim) || random.chance(0.5);
    if (nodes > 1 && fault_plan.kill) kills.push_back({victim, at, once_started});
    cluster.run_generation(world, kills, once_started ? end + milliseconds(80) : end);
    failures += nodes - cluster.members().size();
    if (cluster.can_join()) cluster.join();
    if (random.chance(fault_plan.leave_chance) && cluster.members().size() > 1) {
      cluster.leave(random_member(cluster, random));
    }
  }
  finish_and_check(cluster, seed);
  return failures;
}

class Survival : public testing::TestWithParam<Case> {
 protected:
  // Calls run(cluster, random) for all seeds, after customise(scenario, random) has adapted the
  // random scenario. `run` returns the number of failures.
  template <class Customise, class Run>
  Totals sweep(const Seeds& seed_range, Customise&& customise, Run&& run) {
    Totals totals;
    for (const uint64_t seed : seed_range) {
      const std::string replay_command = replay(seed);
      Random random(mix(seed, 11));
      Scenario scenario = varied_scenario(seed, GetParam(), random);
      customise(scenario, random);
      SimulatedCluster cluster(scenario);
      try {
        totals.failures += run(cluster, random);
        const bool may_lose = scenario.variation.copies == 1 && totals.failures > 0;
        if (cluster.rows_lost() > 0 && !may_lose) throw Violation("rows were lost");
      } catch (const std::exception& violation) {
        ADD_FAILURE() << violation.what() << "\n" << describe(cluster) << replay_command;
        return totals;
      }
      totals.reads += cluster.reads();
      totals.lost += cluster.rows_lost();
      totals.generations += cluster.generations();
    }
    std::cout << totals.failures << " failures in " << totals.generations << " generations, "
              << totals.reads << " rows read, " << totals.lost << " lost\n";
    return totals;
  }

  // Calls run_generations() for all seeds, with the FaultPlan that `customise` returns.
  template <class Customise>
  Totals sweep(Customise&& customise) {
    FaultPlan fault_plan;
    return sweep(
        seeds_,
        [&](Scenario& scenario, Random& random) { fault_plan = customise(scenario, random); },
        [&](SimulatedCluster& cluster, Random& random) {
          return run_generations(cluster, cluster.scenario().seed, random, fault_plan);
        });
  }

  const Seeds seeds_ = seeds(30, 70);
};

TEST_P(Survival, With_two_copies_one_failure_at_a_time_loses_no_row_and_duplicates_no_update) {
  const Totals totals = sweep([](Scenario& scenario, Random& random) {
    scenario.joining_nodes = static_cast<uint32_t>(random.below(3));
    return FaultPlan{.changes = 1 + static_cast<uint32_t>(random.below(3)), .leave_chance = 0.2};
  });
  EXPECT_EQ(totals.lost, 0u);
  if (seeds_.size() > 10) {
    EXPECT_GT(totals.failures, 0u);
  }
}

TEST_P(Survival, With_one_copy_no_update_is_lost_or_duplicated_when_nodes_join_or_leave) {
  const Totals totals = sweep([](Scenario& scenario, Random& random) {
    scenario.variation.copies = 1;
    scenario.joining_nodes = 2;
    if (random.chance(0.4)) scenario.table.large_bytes = random.below(200);
    return FaultPlan{
        .changes = 1 + static_cast<uint32_t>(random.below(3)), .kill = false, .leave_chance = 0.4};
  });
  EXPECT_EQ(totals.lost, 0u);
}

TEST_P(Survival, With_one_copy_only_the_rows_of_a_failed_node_are_reset) {
  const Totals totals = sweep([](Scenario& scenario, Random& random) {
    scenario.variation.copies = 1;
    scenario.joining_nodes = static_cast<uint32_t>(random.below(2));
    return FaultPlan{.changes = 1, .once_started = true};
  });
  if (seeds_.size() > 10) {
    EXPECT_GT(totals.lost, 0u);
  }
}

// Makes the table count as large, so that its partitions are copied while the workers train.
void make_large(Scenario& scenario, Random& random) {
  scenario.nodes =
      std::max(scenario.variation.many_nodes, 3 + static_cast<uint32_t>(random.below(3)));
  scenario.joining_nodes = 2;
  scenario.rows = 40 + static_cast<uint32_t>(random.below(200));
  scenario.table.large_bytes = random.below(800);
  scenario.pauses_copying = scenario.seed % 3 == 0;
}

// Generations end while partitions are being copied. A node may fail at any time, unless it has the
// last copy of rows. Returns the number of failures, and counts the generations that ended before
// the copying did.
uint64_t run_with_migrations(SimulatedCluster& cluster, Random& random, uint32_t& cut_short) {
  const uint64_t seed = cluster.scenario().seed;
  uint64_t failures = 0;
  for (uint32_t change = 0; change < 6; ++change) {
    const size_t nodes = cluster.members().size();
    const int64_t max_us = random.chance(0.2) ? 900'000 : random.chance(0.5) ? 60'000 : 10'000;
    const Instant end = random_instant(random, max_us);
    std::vector<SimulatedCluster::Kill> kills;
    const uint32_t victim = random_member(cluster, random);
    if (!cluster.is_needed(victim) && nodes > 1 && random.chance(0.7)) {
      // The node fails shortly before the end, or at the moment at which the workers start.
      const bool at_start = mix(seed, 17, change) % 3 == 0;
      kills.push_back({victim, Instant{at_start ? 0 : end.ns / 10 * 9}, at_start});
    }
    const auto world = oracle::random_world(mix(seed, 5, change), cluster.participant_count());
    cluster.run_generation(world, kills, end);
    failures += nodes - cluster.members().size();
    cut_short += cluster.cut_short();
    if (cluster.can_join() && random.chance(0.4)) cluster.join();
    if (cluster.members().size() > 2 && random.chance(0.1)) {
      cluster.leave(random_member(cluster, random));
    }
  }
  finish_and_check(cluster, seed);
  return failures;
}

TEST_P(Survival, Migration_during_training_loses_no_row_and_duplicates_no_update) {
  const Seeds seed_range = seeds(20, 70);
  uint32_t cut_short = 0;
  sweep(seed_range, make_large, [&](SimulatedCluster& cluster, Random& random) {
    return run_with_migrations(cluster, random, cut_short);
  });
  EXPECT_GE(cut_short, seed_range.size() / 4);
}

TEST_P(Survival, Partitions_that_exceed_the_largest_message_are_backed_up_and_recovered) {
  const Seeds seed_range = seeds(8, 30);
  const auto customise = [](Scenario& scenario, Random& random) {
    scenario.nodes = std::min(scenario.nodes, 4U);
    scenario.joining_nodes = 100;  // makes the rows long
    scenario.max_message_bytes = 64 + random.below(scenario.cells() * sizeof(float) - 64);
    if (scenario.seed % 2 == 0) scenario.table.large_bytes = 0;
  };
  uint32_t cut_short = 0;
  const Totals totals =
      sweep(seed_range, customise, [&](SimulatedCluster& cluster, Random& random) {
        const uint64_t seed = cluster.scenario().seed;
        return seed % 2 == 0
                   ? run_with_migrations(cluster, random, cut_short)
                   : run_generations(cluster, seed, random, {.changes = 3, .leave_chance = 0.2});
      });
  EXPECT_GE(totals.failures, seed_range.size() / 2);
}

TEST(SurvivalDuringMigration, An_incomplete_handover_is_caught) {
  uint32_t caught = 0, cut_short = 0;
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    Random random(mix(seed, 14));
    Scenario scenario = random_scenario(seed, {"static", "async"}, random);
    make_large(scenario, random);
    scenario.table.sabotage = Sabotage::handover_incomplete;
    try {
      SimulatedCluster cluster(scenario);
      run_with_migrations(cluster, random, cut_short);
    } catch (const Violation&) {
      ++caught;
    }
  }
  EXPECT_GE(caught, 5u);
}

// A joining node follows node 2 in the ring, so the backups of node 2 move to it from node 0. Node
// 2 fails during that move. Returns whether all rows have survived.
bool survives_while_its_backups_move(uint64_t seed, Sabotage sabotage) {
  Scenario scenario{.seed = seed, .nodes = 3, .joining_nodes = 1, .rows = 1000, .clocks = 20};
  scenario.variation.copies = 2;
  scenario.table.staleness = parse_staleness("async");
  scenario.table.large_bytes = 0;
  scenario.table.sabotage = sabotage;
  const sim::WorldOptions world{.seed = seed};
  try {
    SimulatedCluster cluster(scenario);
    cluster.run_until_balanced(world);
    cluster.join();
    const Instant at{milliseconds(2).ns};
    cluster.run_generation(world, {{2, at, true}}, at + milliseconds(5));
    EXPECT_EQ(cluster.members().size(), 3u);
    finish_and_check(cluster, seed);
    return cluster.rows_lost() == 0;
  } catch (const Violation&) {
    return false;
  }
}

TEST(SurvivalDuringMigration, An_old_backup_stays_until_the_new_one_is_complete) {
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    EXPECT_TRUE(survives_while_its_backups_move(seed, Sabotage::none)) << seed;
    EXPECT_FALSE(survives_while_its_backups_move(seed, Sabotage::dropped_too_soon)) << seed;
  }
}

// One node fails while workers run. It then rejoins twice, and each time it fails again within
// milliseconds. Returns the number of failures, and counts those that came before it had its rows.
uint64_t fail_repeatedly(SimulatedCluster& cluster, Random& random, uint32_t& during_restore) {
  const uint64_t seed = cluster.scenario().seed;
  const uint32_t number = random_member(cluster, random);
  uint32_t generation = 0;
  const auto run = [&](const std::vector<SimulatedCluster::Kill>& kills, Instant end) {
    const size_t nodes = cluster.members().size();
    const auto world =
        oracle::random_world(mix(seed, 5, generation++), cluster.participant_count());
    cluster.run_generation(world, kills, end);
    return cluster.members().size() < nodes;
  };
  const Instant first = random_instant(random, 30'000);
  if (!run({{number, first, true}}, first + milliseconds(80))) return 0;
  uint64_t failures = 1;
  for (bool failed = true; failed && cluster.can_join(); failures += failed) {
    if (random.chance(0.5))
      run({}, random_instant(random, 20'000));  // a generation without the node
    cluster.rejoin(number);
    const Instant at = random_instant(random, random.chance(0.5) ? 3'000 : 15'000);
    failed = run({{cluster.members().back().name, at}}, at + milliseconds(5));
    during_restore += failed && (!cluster.started() || cluster.cut_short());
  }
  finish_and_check(cluster, seed);
  return failures;
}

TEST_P(Survival, A_node_that_fails_rejoins_and_fails_again_during_the_restore_loses_no_row) {
  const Seeds seed_range = seeds(8, 16);
  uint32_t during_restore = 0;
  const auto customise = [](Scenario& scenario, Random& random) {
    scenario.joining_nodes = 2;
    if (random.chance(0.5)) make_large(scenario, random);
  };
  const Totals totals =
      sweep(seed_range, customise, [&](SimulatedCluster& cluster, Random& random) {
        return fail_repeatedly(cluster, random, during_restore);
      });
  EXPECT_EQ(totals.lost, 0u);
  EXPECT_GE(during_restore, seed_range.size() / 4);
}

// Puts the nodes on two or three machines. Machine 0 has at least two of them.
void spread_over_machines(Scenario& scenario, Random& random) {
  if (random.chance(0.5)) make_large(scenario, random);
  scenario.joining_nodes = static_cast<uint32_t>(random.below(3) + (scenario.nodes < 3));
  std::vector<uint64_t>& machines = scenario.machines = {0, 0};
  for (uint64_t next = 1; machines.size() < scenario.nodes + scenario.joining_nodes;
       next = random.below(3)) {
    machines.push_back(next);
    std::swap(machines.back(), machines[random.below(machines.size())]);
  }
}

// All nodes of machine 0 fail, in one generation or in several, without regard to the state of the
// recovery. Returns their number.
uint64_t lose_machine(SimulatedCluster& cluster, const std::vector<uint64_t>& machines,
                      Random& random) {
  const uint64_t seed = cluster.scenario().seed;
  const auto world = [&] {
    return oracle::random_world(mix(seed, 5, cluster.generations()), cluster.participant_count());
  };
  if (cluster.can_join()) {
    cluster.run_generation(world(), {}, random_instant(random, 30'000));
    while (cluster.can_join()) cluster.join();
    cluster.run_until_balanced(world());
  }
  const auto is_doomed = [&](const ClusterNode& node) { return machines[node.number] == 0; };
  while (std::ranges::any_of(cluster.members(), is_doomed)) {
    const Instant at = random_instant(random, random.chance(0.5) ? 60'000 : 5'000);
    std::vector<SimulatedCluster::Kill> kills;
    for (const ClusterNode& member : cluster.members()) {
      if (is_doomed(member) && random.chance(0.7)) kills.push_back({member.name, at});
    }
    cluster.run_generation(world(), kills, at + milliseconds(5));
  }
  finish_and_check(cluster, seed);
  return machines.size() - cluster.members().size();
}

TEST_P(Survival, The_loss_of_a_machine_loses_no_row_and_duplicates_no_update) {
  sweep(seeds(20, 70), spread_over_machines, [](SimulatedCluster& cluster, Random& random) {
    return lose_machine(cluster, cluster.scenario().machines, random);
  });
}

TEST(SurvivalOfMachines, Nodes_that_do_not_know_their_machines_are_caught) {
  for (const char* placement : {"static", "relocate", "rotate"}) {
    uint32_t caught = 0;
    for (uint64_t seed = 1; seed <= 20; ++seed) {
      Random random(mix(seed, 11));
      Scenario scenario = random_scenario(seed, {placement, "async"}, random);
      spread_over_machines(scenario, random);
      const std::vector<uint64_t> machines = std::exchange(scenario.machines, {});
      try {
        SimulatedCluster cluster(scenario);
        lose_machine(cluster, machines, random);
        caught += cluster.rows_lost() > 0;
      } catch (const Violation&) {
        ++caught;
      }
    }
    EXPECT_GE(caught, 5u) << placement;
  }
}

// Each member owns between four fifths and six fifths of an equal share.
void expect_equal_shares(const SimulatedCluster& cluster) {
  const auto nodes = static_cast<uint32_t>(cluster.members().size());
  double share = 0;
  for (uint32_t rank = 0; rank < nodes; ++rank)
    share += 1.0 * cluster.partitions_owned(rank) / nodes;
  EXPECT_GT(share * nodes, 400);
  for (uint32_t rank = 0; rank < nodes; ++rank) {
    EXPECT_NEAR(cluster.partitions_owned(rank), share, share / 5)
        << "rank " << rank << " " << describe(cluster);
  }
}

TEST(SurvivalBalance, Partitions_are_spread_evenly_after_a_node_joins_and_after_one_leaves) {
  for (uint64_t seed = 0; seed < 8; ++seed) {
    const bool large = seed & 1;
    Scenario scenario{.seed = seed, .nodes = 3, .joining_nodes = 1, .rows = 1000, .clocks = 20};
    scenario.variation = {.sparse = (seed & 2) != 0, .copies = seed & 4 ? 2U : 1U};
    scenario.table.staleness = parse_staleness("ssp(2)");
    if (large) scenario.table.large_bytes = 0;
    SimulatedCluster cluster(scenario);
    const sim::WorldOptions world{.seed = seed};
    cluster.run_until_balanced(world);
    cluster.join();
    cluster.run_until_balanced(world);
    EXPECT_EQ(cluster.generations(), large ? 3u : 2u) << seed;
    expect_equal_shares(cluster);
    cluster.leave(1);
    cluster.run_until_balanced(world);
    EXPECT_EQ(cluster.participant_count(), 3u) << seed;
    expect_equal_shares(cluster);
    cluster.check_rows(world);
    EXPECT_EQ(cluster.rows_lost(), 0u) << seed;
  }
}

// No network faults are injected, so all updates older than `lag` must have reached the backup.
TEST_P(Survival, Only_the_last_changes_of_a_failed_node_are_lost) {
  for (const uint64_t seed : seeds(11, 11)) {
    const std::string replay_command = replay(seed);
    Random random(mix(seed, 12));
    Scenario scenario = varied_scenario(seed, GetParam(), random);
    scenario.secures = false;
    scenario.table.sync_interval = milliseconds(2);
    scenario.clocks = 150;
    scenario.lag = milliseconds(50);
    SimulatedCluster cluster(scenario);
    try {
      const uint32_t victim = static_cast<uint32_t>(random.below(scenario.nodes));
      const Instant at{milliseconds(80 + static_cast<int64_t>(random.below(60))).ns};
      sim::WorldOptions world;
      world.seed = seed;
      cluster.run_generation(world, {{victim, at, false}}, at + milliseconds(5));
      cluster.set_clocks(5);
      ASSERT_EQ(cluster.members().size(), scenario.nodes - 1);
      cluster.run_until_balanced(world);
      cluster.check_rows(world);
    } catch (const std::exception& violation) {
      FAIL() << violation.what() << "\n" << describe(cluster) << replay_command;
    }
  }
}

TEST_P(Survival, The_bookkeeping_does_not_grow_with_time) {
  TableStateMachine::Bookkeeping most[2];
  for (const uint32_t longer : {0, 1}) {
    Random random(5);
    Scenario scenario = random_scenario(7, GetParam(), random);
    scenario.nodes = 3;
    scenario.rows = 30;
    scenario.table.sync_interval = milliseconds(2);
    scenario.clocks = longer == 0 ? 40 : 400;
    SimulatedCluster cluster(scenario);
    sim::WorldOptions world;
    world.seed = 7;
    ASSERT_TRUE(cluster.run_generation(world, {}, kNoEnd).finished);
    most[longer] = cluster.peak_bookkeeping();
    EXPECT_EQ(cluster.final_bookkeeping().log_bytes, 0u);
    // The backup of a rotated partition is a retained copy, and it must be the only one.
    EXPECT_LE(cluster.final_bookkeeping().retained_partitions,
              scenario.table.placement.rotates() ? scenario.rows : 0);
  }
  EXPECT_LT(most[1].directory_entries, 2 * most[0].directory_entries + 200);
  EXPECT_LT(most[1].log_bytes, 2 * most[0].log_bytes + 10'000);
  EXPECT_LT(most[1].retained_partitions, 2 * most[0].retained_partitions + 30);
}

struct Control {
  Sabotage sabotage;
  Case setting;
  const char* name;
};
class SurvivalControl : public testing::TestWithParam<Control> {};

TEST_P(SurvivalControl, The_defect_is_caught_by_the_oracle) {
  constexpr uint64_t tried = 80;
  uint64_t caught = 0;
  std::string example;
  for (uint64_t seed = 1; seed <= tried; ++seed) {
    Random random(mix(seed, 11));
    Scenario scenario = random_scenario(seed, GetParam().setting, random);
    scenario.nodes = std::max(scenario.nodes, 3U);
    scenario.table.sabotage = GetParam().sabotage;
    // Backups are stale only if a generation ends while the workers are training.
    const bool interrupts = scenario.table.sabotage == Sabotage::stale_copy_wins;
    try {
      SimulatedCluster cluster(scenario);
      run_generations(
          cluster, seed, random,
          {.changes = interrupts ? 4U : 2U, .kill = !interrupts, .once_started = !interrupts});
      if (cluster.rows_lost() > 0) throw Violation("rows were lost");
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
        Control{Sabotage::backup_skipped, {"rotate", "async"}, "backup_skipped_rotate"},
        Control{Sabotage::resent_push_repeated, {"static", "ssp(2)"}, "push_repeated"},
        Control{Sabotage::resent_push_repeated, {"relocate", "async"}, "push_repeated_relocate"},
        Control{Sabotage::resend_skipped, {"static", "ssp(2)"}, "resend_skipped"},
        Control{Sabotage::stale_copy_wins, {"relocate", "async"}, "stale_copy_wins"},
        Control{Sabotage::stale_copy_wins, {"rotate", "async"}, "stale_copy_wins_rotate"}),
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
