#include "trainer/early_stopping.h"

#include <gtest/gtest.h>

#include <cmath>
#include <initializer_list>
#include <string>
#include <vector>

namespace hemiola {
namespace {

std::vector<EpochRecord> run(const std::string& metric, std::initializer_list<double> values,
                             uint32_t every = 1) {
  std::vector<EpochRecord> epochs;
  for (const double value : values) {
    for (uint32_t e = 1; e <= every; ++e) {
      EpochRecord& record = epochs.emplace_back();
      record.epoch = static_cast<uint32_t>(epochs.size());
      record.samples = 100'000;
      if (e == every) record.metrics = {{metric, value}, {"other", 0}};
    }
  }
  return epochs;
}

TEST(EarlyStopping, Training_continues_while_the_metric_improves) {
  const auto s = early_stopping_of(run("rmse", {1, 0.95, 0.93, 0.925, 0.922}));
  EXPECT_EQ(s.best, 5u);
  EXPECT_FALSE(s.should_stop);
}

TEST(EarlyStopping, Training_stops_after_three_epochs_without_improvement) {
  EXPECT_FALSE(early_stopping_of(run("rmse", {1, 0.9, 0.91, 0.92})).should_stop);
  const auto s = early_stopping_of(run("rmse", {1, 0.9, 0.91, 0.92, 0.93}));
  EXPECT_EQ(s.best, 2u);
  EXPECT_TRUE(s.should_stop);
}

TEST(EarlyStopping, Tiny_improvements_update_the_best_epoch_but_do_not_prolong_training) {
  const auto s = early_stopping_of(run("log_loss", {0.5, 0.4, 0.39999, 0.39998, 0.39997}));
  EXPECT_EQ(s.best, 5u);
  EXPECT_TRUE(s.should_stop);
}

TEST(EarlyStopping, Higher_accuracy_is_better) {
  const auto s = early_stopping_of(run("accuracy", {0.5, 0.9, 0.8, 0.8, 0.8}));
  EXPECT_EQ(s.best, 2u);
  EXPECT_TRUE(s.should_stop);
}

TEST(EarlyStopping, Stopping_needs_two_evaluations_without_improvement_even_if_they_are_rare) {
  EXPECT_FALSE(early_stopping_of(run("mrr", {0.3, 0.4, 0.4}, 5)).should_stop);
  EXPECT_TRUE(early_stopping_of(run("mrr", {0.3, 0.4, 0.4, 0.4}, 5)).should_stop);
}

TEST(EarlyStopping, Patience_is_longer_when_an_epoch_has_few_examples) {
  auto epochs = run("rmse", {1, 0.9, 0.91, 0.92, 0.93, 0.94});
  for (EpochRecord& e : epochs) e.samples = 7'500;
  EXPECT_TRUE(early_stopping_of(epochs).should_stop);
  epochs.pop_back();
  EXPECT_FALSE(early_stopping_of(epochs).should_stop);
}

TEST(EarlyStopping, Log_loss_takes_precedence_over_accuracy) {
  auto epochs = run("accuracy", {0.5, 0.6, 0.6});
  for (EpochRecord& e : epochs) e.metrics.push_back({"log_loss", 1.0 / e.epoch});
  EXPECT_EQ(early_stopping_of(epochs).best, 3u);
}

TEST(EarlyStopping, A_validation_metric_takes_precedence_over_other_metrics) {
  auto epochs = run("mrr", {0.3, 0.4});
  epochs[0].metrics.push_back({"valid_mrr", 0.5});
  epochs[1].metrics.push_back({"valid_mrr", 0.4});
  EXPECT_EQ(early_stopping_of(epochs).best, 1u);
}

TEST(EarlyStopping, An_epoch_whose_metric_is_NaN_loses_to_one_with_a_finite_metric) {
  EXPECT_EQ(early_stopping_of(run("rmse", {NAN, 0.9})).best, 2u);
  EXPECT_EQ(early_stopping_of({}).best, 0u);
}

}  // namespace
}  // namespace hemiola
