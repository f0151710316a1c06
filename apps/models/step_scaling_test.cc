#include "models/step_scaling.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

constexpr Parallelism kReplicas{.workers = 4, .averages = true};

TEST(StepScaling, The_batch_is_divided_among_the_replicas) {
  const StepScaling scaling = step_scaling_for_means(kReplicas, 64, false);
  EXPECT_EQ(scaling.batch, 16U);
  EXPECT_EQ(scaling.rate, 1);
}

TEST(StepScaling, The_rate_grows_with_the_total_batch_if_workers_reach_the_minimum_batch) {
  const Parallelism many{.workers = 16, .averages = true};
  EXPECT_EQ(step_scaling_for_means(many, 64, false).batch, 16U);
  EXPECT_EQ(step_scaling_for_means(many, 64, false).rate, 4);
  EXPECT_EQ(step_scaling_for_means(many, 64, true).rate, 2);
  EXPECT_EQ(step_scaling_for_means(many, 8, false).batch, 8U);
}

TEST(StepScaling, Dense_steps_are_not_scaled_when_updates_are_summed_instead_of_averaged) {
  const StepScaling scaling = step_scaling_for_means({.workers = 4}, 64, false);
  EXPECT_EQ(scaling.batch, 64U);
  EXPECT_EQ(scaling.rate, 1);
}

TEST(StepScaling, The_batch_shrinks_to_give_each_worker_64_steps_per_epoch_but_not_below_16) {
  EXPECT_EQ(step_scaling_for_rows({.workers = 4}, 512, true, 1'000'000).batch, 512U);
  EXPECT_EQ(step_scaling_for_rows({.workers = 4}, 512, true, 25'600).batch, 100U);
  EXPECT_EQ(step_scaling_for_rows({.workers = 4}, 512, true, 100).batch, 16U);
  EXPECT_EQ(step_scaling_for_rows({.workers = 1}, 512, true, 100).batch, 512U);
}

TEST(StepScaling, Averaging_the_replicas_of_a_sparse_model_raises_the_learning_rate) {
  EXPECT_EQ(step_scaling_for_rows(kReplicas, 512, true, 1'000'000).rate, 2);
  EXPECT_EQ(step_scaling_for_rows(kReplicas, 512, false, 1'000'000).rate, 4);
  EXPECT_EQ(adagrad_initial_sum_factor(kReplicas), 0.25F);
  EXPECT_EQ(adagrad_initial_sum_factor({.workers = 16, .averages = true}), 1);
  EXPECT_EQ(
      step_scaling_for_rows({.workers = 4, .averages = true, .outer = true}, 512, true, 1e6).rate,
      1);
}

TEST(StepScaling, Nothing_is_adapted_when_scaling_is_turned_off) {
  const Parallelism raw{.workers = 4, .averages = true, .scales = false};
  EXPECT_EQ(step_scaling_for_means(raw, 64, false).batch, 64U);
  EXPECT_EQ(step_scaling_for_rows(raw, 512, true, 100).batch, 512U);
  EXPECT_EQ(step_scaling_for_rows(raw, 512, true, 100).rate, 1);
  EXPECT_EQ(adagrad_initial_sum_factor(raw), 1);
}

TEST(StepScaling, The_scaling_is_described_only_if_it_changes_the_settings) {
  EXPECT_EQ(step_scaling_text(kReplicas, 64, {64}), "");
  EXPECT_EQ(step_scaling_text(kReplicas, 64, {16, 2}),
            "each of 4 workers takes steps of 16 examples at 2 times the learning rate");
}

}  // namespace
}  // namespace hemiola
