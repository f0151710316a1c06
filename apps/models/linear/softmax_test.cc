#include "models/linear/softmax.h"

#include <gtest/gtest.h>

#include <cmath>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/local_parameters.h"

namespace hemiola {
namespace {

void add_example(SparseExamples& set, float label, std::optional<float> value) {
  if (value) set.index.push_back(0), set.value.push_back(*value);
  set.offset.push_back(set.index.size()), set.label.push_back(label), set.features = 1;
}

constexpr LinearOptions kSoftmax{
    .loss = LinearLoss::softmax, .schedule = {.epochs = 200}, .c = 100};

double learnt_log_loss(const WeightedExamples& data, bool by_pointer) {
  const SoftmaxTask task(data, kSoftmax);
  LocalTables tables(task.tables(), false);
  LocalParameters params(tables, by_pointer);
  for (uint32_t epoch = 0; epoch < 200; ++epoch) task.train({0, epoch}, params);
  std::vector<double> sums(task.metric_sums());
  task.evaluate(0, params, sums);
  return task.metrics(sums)[0].value;
}

TEST(Softmax, Without_features_a_class_is_as_likely_as_its_share_of_the_weight) {
  WeightedExamples data;
  for (const float label : {1, 2, 5})
    add_example(data.train, label, {}), data.weight.push_back(label);
  add_example(data.test, 5, {});
  EXPECT_NEAR(std::exp(-learnt_log_loss(data, false)), 5.0 / 8, 0.01);
}

TEST(Softmax, A_feature_that_holds_years_needs_no_scaling_and_a_missing_value_counts_as_0) {
  WeightedExamples data;
  for (float year = 1990; year < 2010; ++year) add_example(data.train, year > 1993, year);
  add_example(data.test, 0, 1990), add_example(data.test, 1, 2000), add_example(data.test, 0, {});
  EXPECT_LT(learnt_log_loss(data, false), 0.01);
  EXPECT_EQ(learnt_log_loss(data, true), learnt_log_loss(data, false));
}

TEST(Softmax, Training_data_with_only_one_class_are_rejected) {
  WeightedExamples data;
  add_example(data.train, 1, 1);
  EXPECT_THROW(SoftmaxTask(data, kSoftmax), Error);
}

TEST(Softmax, Labels_that_a_float_cannot_tell_apart_are_rejected) {
  WeightedExamples data;
  for (const float label : {1, 1 << 24}) add_example(data.train, label, 1);
  EXPECT_THROW(SoftmaxTask(data, kSoftmax), Error);
}

}  // namespace
}  // namespace hemiola
