// Runs many seeds for each placement and scheme in the simulator, with delays, lost connections,
// one-way partitions, frozen nodes and slow nodes, while rows migrate and are replicated. Negative
// controls check that the oracles notice deliberate defects.
#include <gtest/gtest.h>

#include <algorithm>
#include <iostream>

#include "tests/support/seeds.h"
#include "tests/tables/placement_storm.h"
#include "tests/tables/placement_watch.h"
#include "tests/tables/sweep.h"

namespace hemiola::storm {

namespace {

using oracle::SimulatedJob;
using oracle::SimulatedOutcome;

struct Case {
  const char* placement;
  const char* scheme;
  bool bypasses_cache = false;  // few random variations do that

  void apply(oracle::Variation& variation) const {
    if (bypasses_cache) variation.sparse = variation.optimizer = true;
  }
};

std::string alphanumeric(std::string text) {
  std::erase_if(text, [](char c) { return !std::isalnum(c); });
  return text;
}
std::string name_of(const Case& c) {
  return alphanumeric(c.placement) + "_" + alphanumeric(c.scheme) +
         (c.bypasses_cache ? "_uncached" : "");
}
std::string case_name(const testing::TestParamInfo<Case>& info) { return name_of(info.param); }

// The number of copies that a node may still have when all intents have ended.
uint32_t max_copies_at_end(const Storm& storm) {
  const Placement& placement = storm.table.placement;
  if (!placement.replicates()) return 0;
  return placement.hot == Placement::kByThreshold ? storm.rows : placement.hot;
}

Storm random_storm(uint64_t seed, const Case& c) {
  uint64_t stream = 3;
  for (const char letter : name_of(c)) stream = mix(stream, static_cast<uint64_t>(letter));
  Random random(mix(seed, stream));
  Storm storm;
  storm.seed = random();
  storm.nodes = random.chance(0.1) ? 1 : 2 + static_cast<uint32_t>(random.below(3));
  storm.workers_per_node = 1 + static_cast<uint32_t>(random.below(3));
  storm.rows =
      static_cast<uint32_t>(random.chance(0.8) ? 1 + random.below(12) : 40 + random.below(200));
  storm.hot = 1 + static_cast<uint32_t>(random.below(3));
  storm.rounds = random.chance(0.2) ? 2 : 1;
  storm.clocks = 2 + static_cast<uint32_t>(random.below(6));
  storm.intents = random.uniform();
  if (random.chance(0.4)) {
    const int32_t spans[] = {10, 100, 1000};
    storm.max_clocks_ahead = spans[random.below(3)];
    storm.burst_chance = storm.max_clocks_ahead < 1000 ? 0.1 : 0.01;
  }
  storm.endless_intents = random.chance(0.1);
  const char* rules[] = {"independent", "pool(4, 10)", "local"};
  if (random.chance(0.3)) storm.sampling = rules[random.below(3)];
  if (c.bypasses_cache) storm.sampling = "";
  c.apply(storm.variation);
  storm.table.placement = parse_placement(c.placement);
  storm.table.staleness = parse_staleness(c.scheme);
  storm.table.sync_interval = random.chance(0.4) ? Duration{} : microseconds(random.below(20'000));
  return storm;
}

Storm varied_storm(uint64_t seed, const Case& c) {
  Storm storm = random_storm(seed, c);
  storm.variation = oracle::random_variation(seed, name_of(c));
  c.apply(storm.variation);
  if (!storm.sampling.empty()) storm.variation.sparse = false;  // samplers need dense keys
  if (storm.variation.many_nodes == 0) return storm;
  storm.nodes = storm.variation.many_nodes;
  storm.workers_per_node = storm.rounds = 1;
  storm.rows = std::min(storm.rows, 24U);
  storm.calls = 2;
  storm.max_clocks_ahead = std::min(storm.max_clocks_ahead, 10);
  return storm;
}

struct StormResult {
  SimulatedOutcome outcome;
  Ledger ledger;
  uint64_t moves = 0;
  uint64_t copies = 0;
};

StormResult run(const Storm& storm, sim::WorldOptions world) {
  StormResult result;
  result.ledger.added.resize(size_t{storm.rows} * storm.cells());
  SimulatedJob job;
  job.nodes = storm.nodes;
  job.workers_per_node = storm.workers_per_node;
  job.setup = storm.make_setup();
  Watch watch(TableId{0}, job.setup.tables[0].spec, storm.rows);
  job.work = [&](WorkerPort& port, TableSet& tables) { work(port, tables, storm, result.ledger); };
  job.after_event = [&](const SimulatedJob::Nodes& nodes, NodeId active) {
    watch.after_event(nodes, active);
  };
  job.at_end = [&](const SimulatedJob::Nodes& nodes) {
    watch.check_one_holder_each(nodes);
    if (storm.table.placement.adapts() && !storm.endless_intents)
      watch.check_copies_at_most(nodes, max_copies_at_end(storm));
  };
  result.outcome = oracle::simulate(job, std::move(world));
  result.moves = watch.moves();
  result.copies = watch.copies();
  return result;
}

class PlacementSweep : public testing::TestWithParam<Case> {};

TEST_P(PlacementSweep, Updates_are_not_lost_or_duplicated_and_reads_never_go_backwards) {
  uint64_t reads = 0, moves = 0, copies = 0, intended_rows = 0, intended_rows_present = 0;
  const Seeds all = seeds(100, 270);
  for (const uint64_t seed : all) {
    const std::string replay_command = replay(seed);
    const Storm storm = varied_storm(seed, GetParam());
    const StormResult result = run(storm, oracle::random_world(seed, storm.nodes));
    ASSERT_EQ(result.outcome.violation, "") << storm.nodes << " nodes x " << storm.workers_per_node
                                            << " workers, " << storm.variation.describe() << "\n"
                                            << replay_command;
    reads += result.ledger.reads;
    moves += result.moves;
    copies += result.copies;
    intended_rows += result.ledger.intended_rows;
    intended_rows_present += result.ledger.intended_rows_present;
  }
  std::cout << name_of(GetParam()) << ": " << all.size() << " seeds, " << reads
            << " reads checked, " << moves << " moves, " << copies << " copies; of "
            << intended_rows << " rows that were intended in time " << intended_rows_present
            << " were here\n";
  if (all.size() < 10) return;
  if (!parse_placement(GetParam().placement).moves()) return;
  EXPECT_GT(moves, all.size());
}

TEST_P(PlacementSweep, Every_read_sees_what_the_scheme_promises_wherever_rows_are) {
  uint64_t reads = 0;
  const Seeds all = seeds(100, 270);
  for (const uint64_t seed : all) {
    const std::string replay_command = replay(seed);
    oracle::Plan plan = oracle::varied_plan(seed, GetParam().scheme, GetParam().placement);
    GetParam().apply(plan.variation);
    plan.intents = Random(mix(seed, 4)).uniform();
    const oracle::Outcome result = oracle::run(plan, oracle::random_world(seed, plan.nodes));
    ASSERT_EQ(result.violation, "") << replay_command;
    reads += result.ledger.reads;
  }
  std::cout << name_of(GetParam()) << ": " << all.size() << " seeds, " << reads
            << " reads checked\n";
}

std::vector<Case> all_cases() {
  std::vector<Case> cases;
  for (const char* placement :
       {"static", "relocate", "replicate", "replicate(3)", "nups", "nups(3)", "intent", "rotate"}) {
    for (const char* scheme : {"bsp", "ssp(2)", "essp(2)", "async"}) {
      cases.push_back({placement, scheme});
    }
  }
  for (const char* scheme : {"bsp", "ssp(1)", "ssp(4)"}) cases.push_back({"static", scheme, true});
  return cases;
}

INSTANTIATE_TEST_SUITE_P(All, PlacementSweep, testing::ValuesIn(all_cases()), case_name);

TEST(PlacementSeeds, The_same_seed_gives_an_identical_run) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    const Storm storm = varied_storm(seed, {"intent", "async"});
    const StormResult first = run(storm, oracle::random_world(seed, storm.nodes));
    const StormResult second = run(storm, oracle::random_world(seed, storm.nodes));
    EXPECT_EQ(first.outcome.world.trace_hash, second.outcome.world.trace_hash) << seed;
  }
}

// A storm must notice each deliberate defect within a few seeds.
struct Control {
  Sabotage sabotage;
  Case setting;
  const char* name;
};

class PlacementControl : public testing::TestWithParam<Control> {};

TEST_P(PlacementControl, The_defect_is_caught_by_a_storm) {
  int caught = 0;
  const int tried = 40;
  std::string example;
  for (uint64_t seed = 1; seed <= tried; ++seed) {
    Storm storm = random_storm(seed, GetParam().setting);
    storm.nodes = 3;
    storm.intents = std::max(storm.intents, 0.5);
    storm.endless_intents = false;
    storm.table.sabotage = GetParam().sabotage;
    const StormResult result = run(storm, oracle::random_world(seed, storm.nodes));
    if (result.outcome.violation.empty()) continue;
    ++caught;
    example = result.outcome.violation;
  }
  std::cout << caught << " of " << tried << " seeds caught it, e.g. " << example << "\n";
  EXPECT_GE(caught, tried / 4);
}

INSTANTIATE_TEST_SUITE_P(
    Controls, PlacementControl,
    testing::Values(
        Control{Sabotage::refresh_overwrites, {"intent", "async"}, "overwriting_refresh"},
        Control{Sabotage::replay_skipped, {"intent", "async"}, "replay_skipped"},
        Control{Sabotage::replay_skipped, {"static", "ssp(4)", true}, "replay_skipped_uncached"},
        Control{Sabotage::renewal_skipped, {"static", "ssp(4)", true}, "renewal_skipped"},
        Control{Sabotage::write_back_lost, {"relocate", "async"}, "write_back_lost"},
        Control{Sabotage::write_back_lost, {"relocate", "ssp(2)"}, "write_back_lost_ssp"},
        Control{Sabotage::write_back_lost, {"rotate", "async"}, "write_back_lost_rotate"},
        Control{Sabotage::write_back_twice, {"relocate", "async"}, "write_back_twice"},
        Control{Sabotage::recall_skipped, {"intent", "async"}, "recall_skipped"},
        Control{Sabotage::never_released, {"intent", "async"}, "never_released"}),
    [](const auto& control) { return control.param.name; });

}  // namespace
}  // namespace hemiola::storm
