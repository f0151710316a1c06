// Simulated jobs under the scheme `merge`. Each step adds 1/256 to each row. Changes this small are
// summed by a merge, and bf16 represents them exactly, so at the end of a pass each row shows how
// many steps all workers have taken.
#include <gtest/gtest.h>

#include "tests/averaging/average_troubles.h"
#include "tests/averaging/average_world.h"

namespace hemiola::averaging {
namespace {

constexpr float kAdded = 1.0F / 256;

Trial merge_trial(uint32_t nodes, uint32_t rows, const std::function<float(uint32_t)>& times) {
  Trial trial;
  trial.nodes = nodes;
  trial.floats = rows;
  trial.steps = 16;
  trial.options.rule = parse_average("merge");
  trial.options.merge.rule = MergePlan::Rule::short_sum;
  trial.options.merge_rounds = 8;
  trial.options.merge_after = 2;
  auto& merges_per_row = trial.options.merge.times.emplace_back();
  for (uint32_t k = 0; k < rows; ++k) merges_per_row.push_back(times(k));
  trial.apply_step = [](WorkerId, uint32_t, std::span<float> x) {
    for (float& v : x) v += kAdded;
  };
  return trial;
}

TEST(AverageMerge, Each_change_reaches_each_node_once_whatever_the_speeds_and_links) {
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    Random random(seed);
    const auto up_to = [&](uint32_t n) { return 1 + static_cast<uint32_t>(random.below(n)); };
    const uint32_t rows =
        seed % 50 == 0 ? 400'000 : up_to(40);  // more chunks than are sent at once
    Trial trial = merge_trial(up_to(5), rows, [&](uint32_t) { return up_to(10) - 1; });
    trial.seed = seed;
    trial.has_tiny_chunks = one_seed_in_five(seed);
    trial.passes = 3;
    trial.workers_per_node = up_to(3);
    trial.options.merge_rounds = up_to(12);
    trial.network.jitter = milliseconds(up_to(4) - 1);
    trial.steps_of = [seed](WorkerId w) { return mix(seed, w.value) % 17; };
    trial.step_duration = [seed](WorkerId w, uint32_t step) {
      return microseconds(100 + static_cast<int64_t>(mix(seed, step, w.value) % 3000));
    };
    if (trial.nodes > 1 && random.chance(0.5)) drop_links(trial, random);
    const Result result = run(trial);
    ASSERT_TRUE(result.outcome.finished) << seed << " " << result.outcome.stuck_reason;
    double steps = 0;
    for (uint32_t w = 0; w < trial.workers(); ++w) steps += trial.steps_of(WorkerId{w});
    EXPECT_EQ(result.max_distance_from(std::vector(rows, 3 * steps * kAdded)), 0) << seed;
  }
}

TEST(AverageMerge, Frequent_rows_are_merged_often_and_rare_rows_only_at_the_end_of_the_pass) {
  Trial trial = merge_trial(4, 3, [](uint32_t k) { return k == 0 ? 8 : k == 1 ? 2 : 1; });
  trial.start_spread = microseconds(1);
  std::vector<float> seen;
  trial.apply_step = [&, add = trial.apply_step](WorkerId w, uint32_t step, std::span<float> x) {
    if (w.value == 0 && step == 14) seen = {x[0] / kAdded, x[1] / kAdded, x[2] / kAdded};
    add(w, step, x);
  };
  run(trial);
  EXPECT_EQ(seen, (std::vector<float>{4 * 14, 4 * 8 + 6, 14}));
}

TEST(AverageMerge, A_node_that_ends_early_keeps_its_share_in_a_rarely_merged_row) {
  Trial trial = merge_trial(2, 1, [](uint32_t) { return 0; });
  trial.options.merge.rule = MergePlan::Rule::mean;
  trial.steps_of = [](WorkerId w) { return w.value == 0 ? 5 : 15; };
  const Result result = run(trial);
  ASSERT_TRUE(result.outcome.finished) << result.outcome.stuck_reason;
  EXPECT_EQ(result.values[0][0] / kAdded, 0.25 * 5 + 0.75 * 15);
}

TEST(AverageMerge, The_default_plan_averages_the_values_and_state_of_several_tables) {
  Trial trial = merge_trial(2, 32, [](uint32_t) { return 0; });
  trial.tables = {{"a", 16, 1, 0, {}}, {"b", 8, 2, 1, {}}};
  trial.options.merge = {};
  trial.options.merge_after = 1000;  // only the round that ends the pass
  trial.apply_step = [](WorkerId w, uint32_t, std::span<float> x) {
    for (size_t i = 0; i < x.size(); ++i)
      x[i] += kAdded * static_cast<float>((w.value + 1) * (i + 1));
  };
  const Result result = run(trial);
  ASSERT_TRUE(result.outcome.finished) << result.outcome.stuck_reason;
  ASSERT_EQ(result.values[0].size(), 32U);
  EXPECT_EQ(result.values[0], result.values[1]);
  for (size_t i = 0; i < 32; ++i)
    EXPECT_EQ(result.values[0][i], 24 * kAdded * static_cast<float>(i + 1)) << i;
}

TEST(AverageMerge, Under_adagrad_later_passes_have_fewer_rounds) {
  const auto bytes = [](uint32_t passes) {
    Trial trial = merge_trial(4, 2000, [](uint32_t) { return 16; });
    trial.options.merge.rule = MergePlan::Rule::adagrad;
    trial.options.merge.times[0].resize(1000);  // each row has a value and its accumulator
    trial.steps = 256;
    trial.passes = passes;
    trial.options.merge_rounds = trial.options.merge_after = 16;
    return static_cast<double>(run(trial).bytes_sent);
  };
  EXPECT_NEAR(bytes(9) / bytes(1), 1 + 8 * 0.4, 0.5);
}

TEST(AverageMerge, A_rarely_used_value_costs_two_bytes_in_each_direction_per_pass) {
  const Result result = run(merge_trial(4, 100'000, [](uint32_t k) { return k < 100 ? 8 : 0; }));
  EXPECT_LT(result.bytes_sent, 1.05 * 3 * 4 * 100'000);
}

}  // namespace
}  // namespace hemiola::averaging
