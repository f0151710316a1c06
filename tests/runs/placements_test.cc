// What every placement promises, checked through the public API at both of its levels while rows
// migrate and are copied.
//
// A row has a cell for each worker, to which only that worker adds 1. So a read must show exactly
// the reader's own pushes, no cell may be smaller than when the same worker last read it, and after
// a collective operation every push must be there once. The jobs differ in their caches, keys and
// network faults (table_conditions.h). tests/tables checks the protocol itself in more detail.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <map>
#include <numeric>
#include <set>
#include <string>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/events/summary.h"
#include "hemiola/run.h"
#include "tests/runs/table_conditions.h"
#include "tests/support/seeds.h"

namespace hemiola {
namespace {

using test::TableConditions;

constexpr uint32_t kNodes = 3, kWorkersPerNode = 2, kWorkers = kNodes * kWorkersPerNode;
constexpr uint32_t kGroups = 12, kRowsInGroup = 4, kRows = kGroups * kRowsInGroup;
constexpr uint32_t kEpochs = 2, kBlocks = 24, kStepsPerBlock = 10;

enum class ApiLevel { copying, zero_copy };
constexpr ApiLevel kLevels[] = {ApiLevel::copying, ApiLevel::zero_copy};

// For the negative controls, the program imitates a faulty engine.
enum class Defect { none, loses_a_push, pushes_twice, reads_an_old_copy };

enum class Violation { own_pushes_differ, read_went_backwards, push_not_counted_once };

// The oracle, which all workers share. Only one of them runs at a time.
class Ledger {
 public:
  void pushed(uint32_t worker, uint32_t row) { ++pushes_[row][worker]; }

  void read(uint32_t reader, uint32_t row, const float* cells, bool after_collective = false) {
    for (uint32_t writer = 0; writer < kWorkers; ++writer) {
      const float cell = cells[writer], pushes = pushes_[row][writer];
      float& last_seen = last_seen_[reader][row][writer];
      if (writer == reader && cell != pushes) violations.insert(Violation::own_pushes_differ);
      if (cell < last_seen) violations.insert(Violation::read_went_backwards);
      if (after_collective ? cell != pushes : cell > pushes) {
        violations.insert(Violation::push_not_counted_once);
      }
      last_seen = cell;
    }
  }

  std::set<Violation> violations;
  uint64_t moved_rows = 0;

 private:
  float pushes_[kRows][kWorkers] = {};
  float last_seen_[kWorkers][kRows][kWorkers] = {};
};

class Pusher {
 public:
  Pusher(Run& run, Ledger& ledger, Defect defect, uint64_t seed, const TableConditions& conditions)
      : run_(run),
        ledger_(ledger),
        defect_(run.id() == 0 ? defect : Defect::none),
        seed_(seed),
        id_(static_cast<uint32_t>(run.id())),
        conditions_(conditions),
        table_(run.table("cells", conditions.shape(kRows, kWorkers))) {}

  void push_all(ApiLevel level) {
    for ([[maybe_unused]] const int epoch : run_.epochs(kEpochs)) {
      if (level == ApiLevel::copying) {
        for (const Examples block : run_.blocks(kBlocks * kStepsPerBlock, kStepsPerBlock)) {
          for (size_t i = 0; i < block.size(); ++i) copying_step();
        }
      } else {
        const BlockPlan plan{std::vector<BlockSpec>(kBlocks, {.examples = kStepsPerBlock})};
        run_.for_each_block(plan, [&](Block& block) {
          for (uint32_t i = 0; i < kStepsPerBlock; ++i) zero_copy_step(block.parameters());
        });
      }
      const std::vector<float> all = conditions_.values(table_, kRows);
      for (uint32_t row = 0; row < kRows; ++row) ledger_.read(id_, row, &all[row * kWorkers], true);
      run_.barrier();
    }
  }

 private:
  // Row 0 is used in every step, so it is worth copying. The second row is from a group that the
  // worker uses for a whole block, so it is worth moving. The third is any row, which may be
  // migrating between other nodes.
  std::array<uint32_t, 3> rows_of_step(uint32_t step) const {
    const uint64_t group = mix(seed_, id_, step / kStepsPerBlock) % kGroups;
    Random random(mix(seed_, id_, mix(step)));
    return {0, static_cast<uint32_t>(group * kRowsInGroup + random.below(kRowsInGroup)),
            static_cast<uint32_t>(random.below(kRows))};
  }

  void read(uint32_t row, const float* cells) {
    std::array<float, kWorkers> only_own{};
    only_own[id_] = cells[id_];
    const bool is_old = defect_ == Defect::reads_an_old_copy && step_ % 2 == 1;
    ledger_.read(id_, row, is_old ? only_own.data() : cells);
  }

  // Records a push of 1, and returns what is really added.
  float push(uint32_t row) {
    ledger_.pushed(id_, row);
    if (step_ == 1 && defect_ == Defect::loses_a_push) return 0;
    return step_ == 1 && defect_ == Defect::pushes_twice ? 2 : 1;
  }

  void copying_step() {
    const auto rows = rows_of_step(step_);
    table_.prefetch(conditions_.keys(rows_of_step(step_ + 2)), 2);
    for (const uint32_t row : rows) {
      read(row, table_.pull({conditions_.key(row)})[0].data());
      std::array<float, kWorkers> delta{};
      delta[id_] = push(row);
      table_.push({conditions_.key(row)}, delta);
    }
    run_.step(1);
    ++step_;
  }

  void zero_copy_step(Parameters& parameters) {
    const auto keys_of = [&](uint32_t step) {
      const auto rows = rows_of_step(step);
      return std::array{Key{conditions_.key(rows[0])}, Key{conditions_.key(rows[1])},
                        Key{conditions_.key(rows[2])}};
    };
    const auto row_numbers = rows_of_step(step_);
    const auto keys = keys_of(step_);
    parameters.prefetch(table_.id(), keys_of(step_ + 2), 2, 3);
    std::array<float*, 3> rows;
    parameters.rows(table_.id(), keys, Access::write, rows);
    for (size_t i = 0; i < keys.size(); ++i) {
      const LatchGuard guard(parameters.latches(table_.id()), rows[i]);
      read(row_numbers[i], rows[i]);
      rows[i][id_] += push(row_numbers[i]);
    }
    parameters.step(1);
    ++step_;
  }

  Run& run_;
  Ledger& ledger_;
  const Defect defect_;
  const uint64_t seed_;
  const uint32_t id_;
  const TableConditions conditions_;
  const Table table_;
  uint32_t step_ = 0;
};

// With an even seed a step is shorter than a round trip. With an odd seed it is much longer.
Ledger run_and_record(const std::string& scheme, const std::string& placement, ApiLevel level,
                      uint64_t seed, const TableConditions& conditions,
                      Defect defect = Defect::none) {
  Config config{.nodes = kNodes,
                .workers = kWorkersPerNode,
                .scheme = scheme,
                .seed = seed,
                .settings = {"sync.placement=" + placement},
                .writes_files = false,
                .output = {.quiet = true},
                .simulation = {.ns_per_example = seed % 2 == 0 ? 2e4 : 1e6,
                               .jitter = 100e-6,
                               .speeds = std::vector<double>(kNodes, 1),
                               .spread = 0.3}};
  config.simulation.speeds[seed % kNodes] = 0.3;
  Ledger ledger;
  config.listener = [&](const RunEvent& event) {
    const auto* finished = std::get_if<RunFinished>(&event);
    if (finished) ledger.moved_rows = finished->summary->totals.tables.total().moved_rows;
  };
  conditions.simulate(
      config, [&](Run& run) { Pusher(run, ledger, defect, seed, conditions).push_all(level); });
  return ledger;
}

TEST(Placements, Reads_contain_own_pushes_and_are_monotonic_and_each_push_counts_once) {
  for (const uint64_t seed : seeds(2, 8)) {
    uint64_t job = 0;
    for (const std::string placement : {"static", "relocate", "replicate", "nups", "intent"}) {
      for (const char* scheme : {"bsp", "ssp(2)", "essp(2)", "async"}) {
        for (const ApiLevel level : kLevels) {
          const auto conditions = TableConditions::random(mix(seed, ++job));
          SCOPED_TRACE(fmt::format("{}, {}, level {}, {}\n{}", scheme, placement,
                                   static_cast<int>(level), conditions.describe(), replay(seed)));
          const Ledger ledger = run_and_record(scheme, placement, level, seed, conditions);
          EXPECT_EQ(ledger.violations, std::set<Violation>{});
          // Otherwise the job would not test the placement.
          EXPECT_EQ(ledger.moved_rows > 0, placement != "static" && placement != "replicate");
        }
      }
    }
  }
}

// The negative controls.
TEST(Placements, A_push_that_is_lost_or_doubled_and_a_read_of_an_old_copy_are_caught) {
  const std::set miscounted{Violation::own_pushes_differ, Violation::push_not_counted_once};
  for (const ApiLevel level : kLevels) {
    const auto with = [&](Defect defect) {
      return run_and_record("ssp(2)", "intent", level, 1, {}, defect).violations;
    };
    EXPECT_EQ(with(Defect::loses_a_push), miscounted);
    EXPECT_EQ(with(Defect::pushes_twice), miscounted);
    EXPECT_EQ(with(Defect::reads_an_old_copy), std::set{Violation::read_went_backwards});
  }
}

// Four nodes take steps of 0.1 ms under `async`. In each, a worker adds 1 to its own cell of the
// rows that rows_of(worker, step) names, which it has announced two steps before.
struct Usage {
  static constexpr uint32_t kUsers = 4, kSteps = 2000, kDim = 64;

  template <class RowsOf>
  Usage(const std::string& placement, RowsOf rows_of) {
    Config config{.nodes = kUsers,
                  .scheme = "async",
                  .settings = {"sync.placement=" + placement, "sync.copies=1"},
                  .writes_files = false,
                  .output = {.quiet = true},
                  .simulation = {.ns_per_example = 1e5, .latency = 10e-6, .spread = 0.1}};
    config.listener = [&](const RunEvent& event) {
      const auto* finished = std::get_if<RunFinished>(&event);
      if (finished) totals = finished->summary->totals;
    };
    std::map<uint64_t, std::array<float, kUsers>> pushes;
    simulate(config, [&](Run& run) {
      const Table table = run.table("cells", {.rows = 160, .dim = kDim});
      for (uint32_t step = 0; step < kSteps; ++step) {
        table.prefetch(rows_of(run.id(), step + 2), 2);
        const std::vector<uint64_t> keys = rows_of(run.id(), step);
        const Pulled rows = table.pull(keys);
        std::vector<float> ones(keys.size() * kDim);
        for (size_t i = 0; i < keys.size(); ++i) {
          for (uint32_t w = 0; w < kUsers; ++w)
            most_unseen = std::max(most_unseen, pushes[keys[i]][w] - rows[i][w]);
          ++pushes[keys[i]][run.id()];
          ones[i * kDim + run.id()] = 1;
        }
        table.push(keys, ones);
        run.step(1);
      }
      run.barrier();
    });
  }

  RunTotals totals;
  float most_unseen = 0;  // of one worker's pushes to a row, when another read it
};

std::vector<uint64_t> twenty_rows_from(uint64_t first) {
  std::vector<uint64_t> keys(20);
  std::iota(keys.begin(), keys.end(), first);
  return keys;
}

// Nodes that do not see each other's changes all correct the same error, and together overshoot. A
// node collects its changes for up to 16 steps, and their way through the owner takes a few more.
TEST(Placements, A_row_that_all_nodes_change_lags_by_few_steps_however_short_these_are) {
  for (const char* placement : {"relocate", "replicate", "nups", "intent"}) {
    const Usage usage(placement, [](uint64_t, uint32_t) { return twenty_rows_from(0); });
    EXPECT_LE(usage.most_unseen, 24) << placement;
  }
}

// The changes of a leased row are sent once, and those of a replicated one all the time.
TEST(Placements, Nups_does_not_replicate_rows_that_one_node_at_a_time_uses_in_a_burst) {
  const auto in_turns = [](uint64_t worker, uint32_t step) {
    return twenty_rows_from(20 * ((2 * worker + step / 200) % 8));
  };
  EXPECT_LT(Usage("nups", in_turns).totals.bytes_sent,
            1.2 * Usage("relocate", in_turns).totals.bytes_sent);
}

TEST(Placements, Nups_replicates_rows_that_several_nodes_use_often) {
  const auto at_random = [](uint64_t worker, uint32_t step) {
    return twenty_rows_from(20 * (mix(worker, step) % 8));
  };
  EXPECT_LT(4 * Usage("nups", at_random).totals.tables.total().missed_rows,
            Usage("relocate", at_random).totals.tables.total().missed_rows);
}

}  // namespace
}  // namespace hemiola
