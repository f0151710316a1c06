#include "models/linear/linear.h"

#include <gtest/gtest.h>

#include <cmath>
#include <map>
#include <set>
#include <thread>

#include "hemiola/core/random.h"
#include "hemiola/io/files_for_test.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/local_parameters.h"
#include "models/summed_for_test.h"

namespace hemiola {
namespace {

constexpr TableId kLinearTable{0};

struct LinearTestData {
  std::vector<uint64_t> offset{0};
  std::vector<uint32_t> index;
  std::vector<float> value, label;

  SparseSpans spans() const { return {offset, index, value, label}; }
  void row(std::vector<std::pair<uint32_t, float>> entries, float y) {
    for (const auto& [j, v] : entries) index.push_back(j), value.push_back(v);
    offset.push_back(index.size());
    label.push_back(y);
  }
};

double planted_weight(uint32_t j) {
  Random random(mix(99, j));
  return random.normal();
}

// Generates examples whose labels follow the planted weights. With `classes`, a label is -1 or 1,
// drawn with the logistic probability. Otherwise it is the score plus noise.
LinearTestData planted(size_t rows, uint32_t features, uint32_t nonzeros, bool classes,
                       uint64_t seed) {
  LinearTestData data;
  Random random(seed);
  for (size_t r = 0; r < rows; ++r) {
    std::map<uint32_t, float> entries;
    while (entries.size() < nonzeros) {
      entries[static_cast<uint32_t>(features * random.uniform() * random.uniform())] =
          static_cast<float>(random.normal());
    }
    double score = 0.5;
    for (const auto& [j, v] : entries) score += planted_weight(j) * v;
    const double drawn = random.uniform() < 1 / (1 + std::exp(-score)) ? 1 : -1;
    const double y = classes ? drawn : score + 0.1 * random.normal();
    data.row({entries.begin(), entries.end()}, static_cast<float>(y));
  }
  return data;
}

LossSum epoch_of(const LinearTask& task, uint32_t epoch, Parameters& params) {
  LossSum sum;
  for (uint32_t b = 0; b < task.plan(1).blocks.size(); ++b) {
    const LossSum part = task.train({b, epoch, {}}, params);
    sum.sum += part.sum, sum.examples += part.examples;
  }
  return sum;
}

std::map<std::string, double> metrics_of(const LinearTask& task, Parameters& params) {
  std::vector<double> sums(task.metric_sums());
  for (uint32_t part = 0; part < task.evaluation_parts(); ++part) {
    task.evaluate(part, params, sums);
  }
  std::map<std::string, double> metrics;
  for (const Metric& m : task.metrics(sums)) metrics[m.name] = m.value;
  return metrics;
}

TEST(Linear, Planted_weights_are_found_for_both_losses_and_both_optimisers) {
  for (const bool classes : {true, false}) {
    const LinearTestData train = planted(20'000, 100, 8, classes, 1),
                         test = planted(4'000, 100, 8, classes, 2);
    for (const Optimizer optimizer : {Optimizer::adagrad, Optimizer::sgd}) {
      LinearOptions options;
      options.loss = classes ? LinearLoss::logistic : LinearLoss::squared;
      options.optimizer = optimizer;
      options.schedule.decay.factor = 0.7f;
      if (optimizer == Optimizer::adagrad) options.rate = 0.3f;
      const LinearTask task({train.spans(), test.spans(), 100}, options);
      LocalTables tables(task.tables(), false);
      LocalParameters params(tables);
      for (uint32_t e = 0; e < 10; ++e) epoch_of(task, e, params);
      auto metrics = metrics_of(task, params);
      if (classes) {
        double planted_loss = 0;
        for (size_t r = 0; r < test.label.size(); ++r) {
          double score = 0.5;
          for (uint64_t i = test.offset[r]; i < test.offset[r + 1]; ++i) {
            score += planted_weight(test.index[i]) * test.value[i];
          }
          planted_loss += std::log1p(std::exp(-score * test.label[r])) / 4'000;
        }
        EXPECT_LT(metrics["log_loss"], planted_loss + 0.01);
        EXPECT_GT(metrics["auc"], 0.9);
        EXPECT_GT(metrics["accuracy"], 0.8);
      } else {
        EXPECT_LT(metrics["rmse"], 0.12);
      }
    }
  }
}

TEST(Linear, Access_to_rows_by_pointer_gives_the_same_bits_as_direct_access) {
  const LinearTestData train = planted(3'000, 300, 6, true, 3),
                       test = planted(1'500, 300, 6, true, 4);
  LinearOptions options;
  options.batch = 100;
  options.l1 = 1e-4f, options.l2 = 1e-3f;
  const LinearTask task({train.spans(), test.spans(), 300}, options);
  LocalTables one(task.tables(), false), other(task.tables(), false);
  LocalParameters direct(one), by_pointer(other, true);
  for (uint32_t e = 0; e < 2; ++e) {
    EXPECT_EQ(epoch_of(task, e, direct).sum, epoch_of(task, e, by_pointer).sum);
  }
  for (uint32_t k = 0; k <= 300; ++k) {
    const auto a = one.row(kLinearTable, Key{k}), b = other.row(kLinearTable, Key{k});
    ASSERT_TRUE(std::equal(a.begin(), a.end(), b.begin())) << "row " << k;
  }
  EXPECT_EQ(metrics_of(task, direct), metrics_of(task, by_pointer));
  EXPECT_EQ(task.objective(direct), task.objective(by_pointer));
  EXPECT_EQ(direct.steps(), by_pointer.steps());
  EXPECT_GT(by_pointer.prefetched(), 0);
}

TEST(Linear, With_one_worker_latches_change_the_result_only_by_rounding) {
  const LinearTestData train = planted(2'000, 50, 5, true, 5);
  const LinearTask task({train.spans(), {}, 50}, {});
  LocalTables one(task.tables(), false), other(task.tables(), true);
  LocalParameters unlatched(one), latched(other);
  epoch_of(task, 0, unlatched), epoch_of(task, 0, latched);
  for (uint32_t k = 0; k <= 50; ++k) {
    EXPECT_NEAR(one.row(kLinearTable, Key{k})[0], other.row(kLinearTable, Key{k})[0], 1e-4);
  }
  EXPECT_TRUE(metrics_of(task, unlatched).empty()) << "there is nothing to test on";
}

// With one feature per example the solution of the Lasso is known in closed form:
// w = shrink(mean of labels, l1 * all examples / examples with the feature).
TEST(Linear, L1_reaches_the_solution_of_the_lasso_with_weights_that_are_exactly_0) {
  LinearTestData train;
  const float target[] = {2.0f, 0.3f, -1.0f, -0.1f};
  for (int i = 0; i < 4'000; ++i) {
    // Alternating signs keep the bias at 0.
    const float sign = i % 8 < 4 ? 1.0f : -1.0f;
    train.row({{static_cast<uint32_t>(i % 4), sign}}, sign * target[i % 4]);
  }
  LinearOptions options;
  options.loss = LinearLoss::squared;
  options.l1 = 0.05f;  // each feature is in a quarter of the examples, so weights shrink by 0.2
  options.rate = 0.5f;
  const LinearTask task({train.spans(), train.spans(), 4}, options);
  LocalTables tables(task.tables(), false);
  LocalParameters params(tables);
  for (uint32_t e = 0; e < 30; ++e) epoch_of(task, e, params);
  EXPECT_NEAR(tables.row(kLinearTable, Key{0})[0], 1.8, 0.03);
  EXPECT_NEAR(tables.row(kLinearTable, Key{1})[0], 0.1, 0.03);
  EXPECT_NEAR(tables.row(kLinearTable, Key{2})[0], -0.8, 0.03);
  EXPECT_EQ(tables.row(kLinearTable, Key{3})[0], 0);
  EXPECT_EQ(metrics_of(task, params)["nonzeros"], 3);
  const double best = (0.04 * 3 + 0.01) / 8 + 0.05 * (1.8 + 0.1 + 0.8);
  EXPECT_NEAR(task.objective(params), best, 0.002);
}

TEST(Linear, L2_reaches_the_solution_of_ridge_regression) {
  LinearTestData train;
  for (int i = 0; i < 2'000; ++i) {
    const float sign = i % 4 < 2 ? 1.0f : -1.0f;
    train.row({{static_cast<uint32_t>(i % 2), sign}}, sign * 2);
  }
  LinearOptions options;
  options.loss = LinearLoss::squared;
  options.l2 = 0.5f;  // each feature is in half of the examples: w = 2 * 0.5 / (0.5 + 0.5)
  options.rate = 0.5f;
  const LinearTask task({train.spans(), {}, 2}, options);
  LocalTables tables(task.tables(), false);
  LocalParameters params(tables);
  for (uint32_t e = 0; e < 40; ++e) epoch_of(task, e, params);
  EXPECT_NEAR(tables.row(kLinearTable, Key{0})[0], 1.0, 0.05);
}

TEST(Linear, Blocks_have_their_planned_sizes_which_add_up_to_the_number_of_examples) {
  for (const size_t rows : {1UL, 15UL, 16UL, 17UL, 1'000UL, 4'099UL}) {
    LinearTestData train;
    for (size_t r = 0; r < rows; ++r) train.row({}, 1);
    LinearOptions options;
    options.block_examples = 100;
    const LinearTask task({train.spans(), {}, 0}, options);
    LocalTables tables(task.tables(), false);
    LocalParameters params(tables);
    uint32_t block = 0;
    for (const BlockSpec& spec : task.plan(3).blocks) {
      EXPECT_EQ(task.train({block++, 0, {}}, params).examples, spec.examples) << rows;
    }
    EXPECT_EQ(params.examples(), rows);
  }
}

TEST(Linear, An_untrained_classifier_predicts_the_frequency_of_each_class) {
  LinearTestData train;
  for (uint32_t i = 0; i < 2'000; ++i) train.row({{i % 7, 1}}, i % 20 == 0 ? 1.0f : -1.0f);
  const LinearTask task({train.spans(), train.spans(), 7}, {});
  LocalTables tables(task.tables(), false);
  LocalParameters params(tables);
  EXPECT_NEAR(metrics_of(task, params)["log_loss"], task.baseline_loss(), 1e-4);
}

TEST(Linear, Data_that_are_sorted_by_label_can_still_be_learnt) {
  LinearTestData train;
  for (int i = 0; i < 8'000; ++i) {
    const bool positive = i >= 4'000;
    train.row({{static_cast<uint32_t>(i % 10) + (positive ? 5 : 0), 1}}, positive ? 1.0f : -1.0f);
  }
  const LinearTask task({train.spans(), train.spans(), 15}, {});
  LocalTables tables(task.tables(), false);
  LocalParameters params(tables);
  for (uint32_t e = 0; e < 5; ++e) epoch_of(task, e, params);
  EXPECT_GT(metrics_of(task, params)["accuracy"], 0.74);  // 5 of 15 features occur in both classes
}

TEST(Linear, Training_copes_with_empty_examples_a_single_class_and_unseen_features) {
  LinearTestData train, test;
  for (int i = 0; i < 600; ++i)
    train.row(i % 2 ? std::vector<std::pair<uint32_t, float>>{}
                    : std::vector<std::pair<uint32_t, float>>{{1, 2}},
              1);
  test.row({}, 1), test.row({{7, 1}}, 1);
  const LinearTask task({train.spans(), test.spans(), 8}, {.l1 = 1e-5f});
  LocalTables tables(task.tables(), false);
  LocalParameters params(tables);
  for (uint32_t e = 0; e < 20; ++e) epoch_of(task, e, params);
  auto metrics = metrics_of(task, params);
  EXPECT_EQ(metrics["accuracy"], 1);
  EXPECT_LT(metrics["log_loss"], 0.3);
  EXPECT_FALSE(metrics.contains("auc")) << "one class has no ROC curve";
  EXPECT_EQ(tables.row(kLinearTable, Key{7})[0], 0);
}

TEST(Linear, Threads_on_the_same_rows_still_learn_with_and_without_latches) {
  const LinearTestData train = planted(20'000, 100, 8, true, 6),
                       test = planted(4'000, 100, 8, true, 7);
  for (const bool latched : {false, true}) {
    const LinearTask task({train.spans(), test.spans(), 100}, {});
    LocalTables tables(task.tables(), latched);
    const auto work = [&](uint32_t first) {
      LocalParameters params(tables);
      const auto blocks = static_cast<uint32_t>(task.plan(2).blocks.size());
      for (uint32_t e = 0; e < 5; ++e) {
        for (uint32_t b = first; b < blocks; b += 2) task.train({b, e, {}}, params);
      }
    };
    std::thread other(work, 1);
    work(0);
    other.join();
    LocalParameters params(tables);
    EXPECT_GT(metrics_of(task, params)["auc"], 0.88);
  }
}

TEST(Linear, Four_workers_that_sum_their_changes_after_each_step_learn_as_well_as_one) {
  const LinearTestData train = planted(20'000, 100, 8, true, 6),
                       test = planted(4'000, 100, 8, true, 7);
  const LinearTask task({train.spans(), test.spans(), 100}, {});
  LocalTables one(task.tables(), false), four(task.tables(), false);
  SummedParameters::train(task, one, 1, 4);
  SummedParameters::train(task, four, 4, 4);
  LocalParameters by_one(one), by_four(four);
  const double want = metrics_of(task, by_one)["log_loss"];
  EXPECT_LT(metrics_of(task, by_four)["log_loss"], 1.01 * want);
}

TEST(Linear, Divergence_on_huge_values_is_an_error_that_suggests_a_lower_learning_rate) {
  const auto error_with = [](float value, LinearOptions options) {
    LinearTestData train;
    for (int i = 0; i < 100; ++i) train.row({{0, value}, {1, 30 * value}}, static_cast<float>(i));
    options.loss = LinearLoss::squared;
    const LinearTask task({train.spans(), {}, 2}, options);
    LocalTables tables(task.tables(), false);
    LocalParameters params(tables);
    return test::error_of([&] {
      for (uint32_t e = 0; e < 10; ++e) EXPECT_TRUE(std::isfinite(epoch_of(task, e, params).sum));
    });
  };
  // AdaGrad's steps are implicit, so they never overshoot.
  EXPECT_EQ(error_with(1e18f, {.optimizer = Optimizer::adagrad}), "no error");
  EXPECT_EQ(error_with(1e10f, {.optimizer = Optimizer::adagrad, .rate = 1e30f}), "no error");
  const std::string what = error_with(1e18f, {.optimizer = Optimizer::sgd});
  EXPECT_NE(what.find("lower train.learning_rate"), std::string::npos) << what;
}

TEST(Linear, Invalid_data_and_settings_are_rejected_with_an_error_that_names_the_problem) {
  const auto make = [&](const LinearTestData& data, LinearOptions options) {
    return test::error_of([&] { LinearTask({data.spans(), {}, 5}, options); });
  };
  LinearTestData high, unsorted, label, good;
  high.row({{5, 1}}, 1);
  unsorted.row({{2, 1}, {2, 1}}, 1);
  label.row({{2, 1}}, 0);
  good.row({{2, 1}}, 1);
  EXPECT_NE(make(high, {}).find("example 0 has feature 5"), std::string::npos);
  EXPECT_NE(make(unsorted, {}).find("strictly ascending order"), std::string::npos);
  EXPECT_NE(make(label, {}).find("needs -1 or 1"), std::string::npos);
  EXPECT_NE(make(LinearTestData(), {}).find("no examples"), std::string::npos);
  EXPECT_NE(make(good, {.l1 = -1}).find("model.l1"), std::string::npos);
  EXPECT_EQ(make(good, {}), "no error");
}

}  // namespace
}  // namespace hemiola
