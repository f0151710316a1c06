// What the averaging schemes promise, checked through the public API at both of its levels.
//
// In the first epoch every step adds random numbers to the worker's replica, and the test keeps
// their sum. In the second epoch the steps change nothing, so the replicas must come together. If
// averaging keeps the sum over all replicas, they meet at that sum divided by the number of
// workers, which is also what the end of each epoch must show. tests/averaging checks the protocols
// themselves in more detail and under faults.
#include <fmt/core.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/run.h"
#include "tests/support/seeds.h"

namespace hemiola {
namespace {

constexpr uint32_t kWorkers = 4, kValues = 8, kStepsPerBlock = 4;
constexpr uint32_t kBlocks[] = {20, 200};  // in the two epochs
// Small enough that "merge" never clips the sum of the changes.
constexpr double kLargestChange = 0.01;
// A single change that is lost or doubled moves the mean by far more than this.
constexpr double kTolerance = kLargestChange / 1000;

using Values = std::array<float, kValues>;

enum class ApiLevel { copying, zero_copy };
constexpr ApiLevel kLevels[] = {ApiLevel::copying, ApiLevel::zero_copy};

// What the workers of a job have added and seen. Only one of them runs at a time.
struct Observations {
  // The largest distance of a value from the sum of all changes, divided by `divisor`.
  double error_of(const std::vector<Values>& replicas, double divisor = kWorkers) const {
    double error = 0;
    for (const Values& values : replicas) {
      for (uint32_t i = 0; i < kValues; ++i) {
        error = std::max(error, std::abs(values[i] - sum[i] / divisor));
      }
    }
    return error;
  }

  // Whether all workers began a step with the same bits whenever `period` divides its number.
  bool agree_every(uint32_t period) const {
    return std::ranges::all_of(by_step, [&](const auto& step) {
      return step.first % period != 0 || are_equal(step.second);
    });
  }

  static bool are_equal(const std::vector<Values>& all) {
    return std::ranges::count(all, all.at(0)) == std::ssize(all);
  }

  std::array<double, kValues> sum{};
  std::map<uint32_t, std::vector<Values>> by_step;  // in the first epoch
  std::vector<Values> in_last_step{kWorkers};       // by worker
  std::vector<Values> after_epoch[2];
};

// The program of one worker.
void change_then_rest(Run& run, ApiLevel level, uint64_t seed, Observations& seen) {
  Values replica{};
  std::optional<Table> table;
  if (level == ApiLevel::copying) run.replica("values", replica);
  if (level == ApiLevel::zero_copy) table = run.table("values", {.rows = 1, .dim = kValues});
  run.describe(
      {.examples = kBlocks[0] * kStepsPerBlock, .merge = {.rule = MergePlan::Rule::short_sum}});
  Random random(mix(seed, run.id()));
  uint32_t steps = 0;
  for (const int epoch : run.epochs(2)) {
    const auto compute = [&](float* values) {
      std::copy_n(values, kValues, seen.in_last_step[run.id()].begin());
      if (epoch > 0) return;
      seen.by_step[steps++].push_back(seen.in_last_step[run.id()]);
      for (uint32_t i = 0; i < kValues; ++i) {
        const auto change = static_cast<float>(random.uniform(-kLargestChange, kLargestChange));
        values[i] += change;
        seen.sum[i] += change;
      }
    };
    if (level == ApiLevel::copying) {
      for (const Examples block : run.blocks(kBlocks[epoch] * kStepsPerBlock, kStepsPerBlock)) {
        for (size_t i = 0; i < block.size(); ++i) {
          compute(replica.data());
          run.step(1);
        }
      }
    } else {
      const BlockPlan plan{std::vector<BlockSpec>(kBlocks[epoch], {.examples = kStepsPerBlock})};
      run.for_each_block(plan, [&](Block& block) {
        for (uint32_t i = 0; i < kStepsPerBlock; ++i) {
          const Key key{0};
          float* row = nullptr;
          block.parameters().rows(table->id(), {&key, 1}, Access::write, {&row, 1});
          compute(row);
          block.parameters().step(1);
        }
      });
      std::ranges::copy(table->values(), replica.begin());
    }
    seen.after_epoch[epoch].push_back(replica);
    run.barrier();
  }
  run.finish();
}

// One node is half as fast as the others, so the workers take different numbers of steps.
Observations observe(const std::string& scheme, ApiLevel level, uint64_t seed,
                     const std::vector<std::string>& settings = {}) {
  Config config{.nodes = kWorkers,
                .scheme = scheme,
                .seed = seed,
                .settings = settings,
                .writes_files = false,
                .output = {.quiet = true},
                .simulation = {.ns_per_example = 1e6,
                               .jitter = 100e-6,
                               .speeds = std::vector<double>(kWorkers, 1),
                               .spread = 0.3}};
  config.simulation.speeds[seed % kWorkers] = 0.5;
  Observations seen;
  simulate(config, [&](Run& run) { change_then_rest(run, level, seed, seen); });
  return seen;
}

std::string case_text(const std::string& scheme, ApiLevel level, uint64_t seed) {
  return fmt::format("{}, level {}\n{}", scheme, static_cast<int>(level), replay(seed));
}

// "outer" is missing because its momentum changes the sum on purpose.
TEST(Replicas, Averaging_keeps_the_sum_and_all_come_to_the_mean) {
  for (const uint64_t seed : seeds(2, 8)) {
    for (const char* scheme : {"allreduce", "local(4)", "groups(2, 2)", "gossip", "gossip(2)",
                               "pushsum", "consensus", "backup_workers"}) {
      for (const ApiLevel level : kLevels) {
        SCOPED_TRACE(case_text(scheme, level, seed));
        const Observations seen = observe(scheme, level, seed);
        for (const std::vector<Values>& shown : seen.after_epoch) {
          EXPECT_LT(seen.error_of(shown), kTolerance);
          EXPECT_TRUE(Observations::are_equal(shown));
        }
        EXPECT_LT(seen.error_of(seen.in_last_step), kTolerance);
      }
    }
  }
}

// This plan adds the changes, which travel as 16-bit floats.
TEST(Replicas, Under_merge_each_change_reaches_each_node_once) {
  for (const uint64_t seed : seeds(2, 8)) {
    for (const ApiLevel level : kLevels) {
      SCOPED_TRACE(case_text("merge", level, seed));
      const Observations seen = observe("merge", level, seed);
      for (const std::vector<Values>& shown : seen.after_epoch) {
        EXPECT_LT(seen.error_of(shown, 1), kLargestChange / 10);
        EXPECT_TRUE(Observations::are_equal(shown));
      }
    }
  }
}

TEST(Replicas, After_a_round_of_all_workers_they_are_the_same_bits_with_any_codec) {
  const std::pair<const char*, uint32_t> schemes[] = {
      {"allreduce", 1}, {"local(4)", 4}, {"outer(2)", 2}};
  for (const uint64_t seed : seeds(2, 8)) {
    for (const auto& [scheme, period] : schemes) {
      for (const std::string codec : {"none", "bf16", "quantise(4)", "topk(0.25)"}) {
        for (const ApiLevel level : kLevels) {
          const Observations seen = observe(scheme, level, seed, {"sync.compress=" + codec});
          EXPECT_TRUE(seen.agree_every(period)) << codec << ", " << case_text(scheme, level, seed);
        }
      }
    }
  }
}

// The negative controls.
TEST(Replicas, Schemes_that_promise_less_are_caught) {
  for (const ApiLevel level : kLevels) {
    const Observations with_momentum = observe("outer(2)", level, 1);
    EXPECT_TRUE(Observations::are_equal(with_momentum.after_epoch[1]));
    EXPECT_GT(with_momentum.error_of(with_momentum.after_epoch[1]), kTolerance);
    const Observations seldom = observe("local(1000)", level, 1);
    EXPECT_FALSE(seldom.agree_every(4));
    const Observations averaged = observe("gossip", level, 1);
    EXPECT_FALSE(averaged.agree_every(1));
    EXPECT_GT(averaged.error_of(averaged.after_epoch[0], 1), kLargestChange / 10);
    EXPECT_GT(averaged.error_of(averaged.by_step.at(8)), kTolerance);
  }
}

}  // namespace
}  // namespace hemiola
