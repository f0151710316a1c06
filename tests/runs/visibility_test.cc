// The guarantee of bounded staleness, checked through the public API at both of its levels.
//
// A row has a cell for each worker, and in every step a worker adds 1 to its own cell of some rows.
// A read therefore shows how many pushes of each worker it contains. With a bound of s, a read in
// step c must contain all pushes of the steps below c - s, and all of the reader's own. After a
// collective operation it must contain every push. The jobs differ in their caches, keys and
// network faults (table_conditions.h). tests/tables checks the protocol itself in more detail.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/run.h"
#include "tests/runs/table_conditions.h"
#include "tests/support/seeds.h"

namespace hemiola {
namespace {

using test::TableConditions;

constexpr uint32_t kNodes = 3, kWorkersPerNode = 2, kWorkers = kNodes * kWorkersPerNode;
constexpr uint32_t kRows = 12, kEpochs = 2, kBlocks = 30, kStepsPerBlock = 4;
constexpr uint32_t kStepsWithOwnClock = 20;

enum class Style { own_clock, blocks, zero_copy };
constexpr Style kStyles[] = {Style::own_clock, Style::blocks, Style::zero_copy};

// All pushes and reads of a job. Steps are counted from the start of their epoch, because a
// collective operation sets the clocks of all workers to the same value.
class AccessLog {
 public:
  struct Step {
    uint32_t worker = 0, epoch = 0, number = 0;
  };

  void pushed(const Step& step, uint32_t row) { pushes_[row][step.worker].push_back(step); }
  void read(const Step& step, uint32_t row, const float* cells, bool after_collective = false) {
    for (uint32_t writer = 0; writer < kWorkers; ++writer) {
      reads_.push_back(
          {step, row, writer, cells[writer], pushes_[row][writer].size(), after_collective});
    }
  }

  // Describes the first read that breaks the bound, or returns an empty string. Reads are checked
  // only at the end, because a read that returned too early lacks pushes that were made after it.
  std::string violation(uint32_t bound) const {
    if (reads_.empty()) return "nothing was read";
    for (const Read& read : reads_) {
      const auto is_due = [&](const Step& push) {
        if (push.epoch != read.step.epoch) return push.epoch < read.step.epoch;
        return read.after_collective || push.number + bound < read.step.number;
      };
      const size_t min_pushes = read.writer == read.step.worker
                                    ? read.pushed
                                    : std::ranges::count_if(pushes_[read.row][read.writer], is_due);
      if (read.value >= min_pushes && read.value <= read.pushed) continue;
      return fmt::format(
          "in step {} of epoch {} worker {} saw {} pushes of worker {} to row {}, not {} to {}",
          read.step.number, read.step.epoch, read.step.worker, read.value, read.writer, read.row,
          min_pushes, read.pushed);
    }
    return "";
  }

 private:
  struct Read {
    Step step;
    uint32_t row = 0, writer = 0;
    float value = 0;
    size_t pushed = 0;  // by the writer to this row, at the time of the read
    bool after_collective = false;
  };

  std::vector<Step> pushes_[kRows][kWorkers];  // by row and worker
  std::vector<Read> reads_;
};

class Counter {
 public:
  Counter(Run& run, AccessLog& log, uint64_t seed, const TableConditions& conditions)
      : run_(run),
        log_(log),
        seed_(seed),
        conditions_(conditions),
        table_(run.table("cells", conditions.shape(kRows, kWorkers))),
        current_step_{static_cast<uint32_t>(run.id())} {}

  void count(Style style) {
    for (const int epoch : run_.epochs(kEpochs)) {
      current_step_.epoch = epoch, current_step_.number = 0;
      take_steps(style);
      const std::vector<float> all = conditions_.values(table_, kRows);
      for (uint32_t row = 0; row < kRows; ++row)
        log_.read(current_step_, row, &all[row * kWorkers], true);
      run_.barrier();
    }
  }

 private:
  void take_steps(Style style) {
    if (style == Style::own_clock) {
      for (uint32_t i = 0; i < kStepsWithOwnClock; ++i) copying_step();
      run_.barrier();
    } else if (style == Style::blocks) {
      for (const Examples block : run_.blocks(kBlocks * kStepsPerBlock, kStepsPerBlock)) {
        for (size_t i = 0; i < block.size(); ++i) copying_step();
      }
    } else {
      const BlockPlan plan{std::vector<BlockSpec>(kBlocks, {.examples = kStepsPerBlock})};
      run_.for_each_block(plan, [&](Block& block) {
        for (uint32_t i = 0; i < kStepsPerBlock; ++i) zero_copy_step(block.parameters());
      });
    }
  }

  // Different rows for each step, so that some come from the cache and some do not.
  std::array<uint32_t, 3> rows_of_step(uint32_t number) const {
    Random random(mix(seed_, current_step_.worker, mix(current_step_.epoch, number)));
    std::array<uint32_t, 3> rows;
    for (uint32_t& row : rows) row = static_cast<uint32_t>(random.below(kRows));
    return rows;
  }

  void copying_step() {
    const auto rows = rows_of_step(current_step_.number);
    table_.prefetch(conditions_.keys(rows_of_step(current_step_.number + 1)));
    const Pulled pulled = table_.pull(conditions_.keys(rows));
    for (size_t i = 0; i < rows.size(); ++i) log_.read(current_step_, rows[i], pulled[i].data());
    std::array<float, kWorkers> one{};
    one[current_step_.worker] = 1;
    for (const uint32_t row : rows) {
      table_.push({conditions_.key(row)}, one);
      log_.pushed(current_step_, row);
    }
    run_.step(1);
    ++current_step_.number;
  }

  void zero_copy_step(Parameters& parameters) {
    const auto keys_of = [&](uint32_t number) {
      const auto rows = rows_of_step(number);
      return std::array{Key{conditions_.key(rows[0])}, Key{conditions_.key(rows[1])},
                        Key{conditions_.key(rows[2])}};
    };
    const auto row_numbers = rows_of_step(current_step_.number);
    const auto keys = keys_of(current_step_.number);
    parameters.prefetch(table_.id(), keys_of(current_step_.number + 1), 1, 2);
    std::array<float*, 3> rows;
    parameters.rows(table_.id(), keys, Access::write, rows);
    for (size_t i = 0; i < keys.size(); ++i) {
      const LatchGuard guard(parameters.latches(table_.id()), rows[i]);
      log_.read(current_step_, row_numbers[i], rows[i]);
      rows[i][current_step_.worker] += 1;
      log_.pushed(current_step_, row_numbers[i]);
    }
    parameters.step(1);
    ++current_step_.number;
  }

  Run& run_;
  AccessLog& log_;
  const uint64_t seed_;
  const TableConditions conditions_;
  const Table table_;
  AccessLog::Step current_step_;
};

// One node is five times as slow as the others, so the others run ahead as far as the scheme
// allows.
AccessLog run_and_log(const std::string& scheme, const std::string& placement, Style style,
                      uint64_t seed, const TableConditions& conditions = {}) {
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
  config.simulation.speeds[seed % kNodes] = 0.2;
  AccessLog log;
  conditions.simulate(config, [&](Run& run) { Counter(run, log, seed, conditions).count(style); });
  return log;
}

TEST(Visibility, A_read_has_all_pushes_that_the_scheme_promises) {
  const std::pair<const char*, uint32_t> schemes[] = {{"bsp", 0},
                                                      {"ssp(1)", 1},
                                                      {"ssp(3)", 3},
                                                      {"essp(2)", 2},
                                                      {"async", kBlocks * kStepsPerBlock}};
  for (const uint64_t seed : seeds(2, 12)) {
    uint64_t job = 0;
    for (const auto& [scheme, bound] : schemes) {
      for (const char* placement : {"static", "relocate", "replicate", "nups", "intent"}) {
        for (const Style style : kStyles) {
          const auto conditions = TableConditions::random(mix(seed, ++job));
          EXPECT_EQ(run_and_log(scheme, placement, style, seed, conditions).violation(bound), "")
              << scheme << ", " << placement << ", style " << static_cast<int>(style) << ", "
              << conditions.describe() << "\n"
              << replay(seed);
        }
      }
    }
  }
}

// The negative control: the oracle notices a bound that is too large by just one step.
TEST(Visibility, A_scheme_with_a_larger_staleness_bound_is_caught) {
  for (const Style style : kStyles) {
    EXPECT_NE(run_and_log("async", "static", style, 1).violation(3), "");
    EXPECT_NE(run_and_log("ssp(3)", "static", style, 1).violation(2), "");
    EXPECT_NE(run_and_log("essp(1)", "replicate", style, 1).violation(0), "");
  }
}

}  // namespace
}  // namespace hemiola
