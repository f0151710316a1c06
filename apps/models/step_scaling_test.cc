#include "models/step_scaling.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

constexpr Parallelism kReplicas{.workers = 4, .averages = true};

TEST(StepScaling, Replicas_share_a_batch_out) {
  const StepScaling scaling = step_scaling_for_means(kReplicas, 64, false);
  EXPECT_EQ(scaling.batch, 16U);
  EXPECT_EQ(scaling.rate, 1);
}

TEST(StepScaling, Where_a_share_would_be_too_small_the_rate_grows_with_the_batch) {
  const Parallelism many{.workers = 16, .averages = true};
  EXPECT_EQ(step_scaling_for_means(many, 64, false).batch, 16U);
  EXPECT_EQ(step_scaling_for_means(many, 64, false).rate, 4);
  EXPECT_EQ(step_scaling_for_means(many, 64, true).rate, 2);
  EXPECT_EQ(step_scaling_for_means(many, 8, false).batch, 8U);
}

TEST(StepScaling, Tables_add_so_dense_steps_stay_as_they_were_set) {
  const StepScaling scaling = step_scaling_for_means({.workers = 4}, 64, false);
  EXPECT_EQ(scaling.batch, 64U);
  EXPECT_EQ(scaling.rate, 1);
}

TEST(StepScaling, Each_worker_takes_at_least_64_steps_an_epoch) {
  EXPECT_EQ(step_scaling_for_rows({.workers = 4}, 512, true, 1'000'000).batch, 512U);
  EXPECT_EQ(step_scaling_for_rows({.workers = 4}, 512, true, 25'600).batch, 100U);
  EXPECT_EQ(step_scaling_for_rows({.workers = 4}, 512, true, 100).batch, 16U);
  EXPECT_EQ(step_scaling_for_rows({.workers = 1}, 512, true, 100).batch, 512U);
}

TEST(StepScaling, A_mean_of_rows_needs_larger_steps) {
  EXPECT_EQ(step_scaling_for_rows(kReplicas, 512, true, 1'000'000).rate, 2);
  EXPECT_EQ(step_scaling_for_rows(kReplicas, 512, false, 1'000'000).rate, 4);
  EXPECT_EQ(adagrad_initial_sum_factor(kReplicas), 0.25F);
  EXPECT_EQ(adagrad_initial_sum_factor({.workers = 16, .averages = true}), 1);
  EXPECT_EQ(
      step_scaling_for_rows({.workers = 4, .averages = true, .outer = true}, 512, true, 1e6).rate,
      1);
}

TEST(StepScaling, Steps_as_set_are_those_of_the_papers) {
  const Parallelism raw{.workers = 4, .averages = true, .scales = false};
  EXPECT_EQ(step_scaling_for_means(raw, 64, false).batch, 64U);
  EXPECT_EQ(step_scaling_for_rows(raw, 512, true, 100).batch, 512U);
  EXPECT_EQ(step_scaling_for_rows(raw, 512, true, 100).rate, 1);
  EXPECT_EQ(adagrad_initial_sum_factor(raw), 1);
}

TEST(StepScaling, It_is_said_only_where_it_is_not_what_was_set) {
  EXPECT_EQ(step_scaling_text(kReplicas, 64, {64}), "");
  EXPECT_EQ(step_scaling_text(kReplicas, 64, {16, 2}),
            "each of 4 workers takes steps of 16 examples at 2 times the rate");
}

}  // namespace
}  // namespace hemiola
