#include "models/mf/mf.h"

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
#include "models/user_items.h"

namespace hemiola {
namespace {

constexpr TableId kMfTable{0};

struct MfTestData {
  std::vector<uint32_t> users, items;
  std::vector<float> values;

  RatingSpans spans() const { return {users, items, values}; }
};

// Generates n ratings. Each is the sum of 3.5, the biases of its user and its item, the product of
// their three planted factors, and noise with the standard deviation 0.3.
MfTestData planted(size_t n, uint32_t users, uint32_t items, uint64_t seed) {
  const auto trait = [](uint64_t kind, uint64_t id, uint64_t c) {
    Random random(mix(kind, id, c));
    return random.normal();
  };
  MfTestData data;
  Random random(seed);
  for (size_t i = 0; i < n; ++i) {
    const auto u = static_cast<uint32_t>(random.below(users));
    const auto v = static_cast<uint32_t>(random.below(items));
    double value = 3.5 + 0.3 * trait(1, u, 9) + 0.3 * trait(2, v, 9) + 0.3 * random.normal();
    for (uint64_t c = 0; c < 3; ++c) value += 0.4 * trait(1, u, c) * trait(2, v, c);
    data.users.push_back(u), data.items.push_back(v);
    data.values.push_back(static_cast<float>(value));
  }
  return data;
}

double rmse(const MfTask& task, Parameters& params) {
  std::vector<double> sums(task.metric_sums());
  for (uint32_t part = 0; part < task.evaluation_parts(); ++part) {
    task.evaluate(part, params, sums);
  }
  const auto metrics = task.metrics(sums);
  return metrics.empty() ? -1 : metrics[0].value;
}

LossSum epoch_of(const MfTask& task, uint32_t epoch, Parameters& params) {
  LossSum sum;
  for (uint32_t b = 0; b < task.plan(1).blocks.size(); ++b) {
    const LossSum part = task.train({b, epoch, {}}, params);
    sum.sum += part.sum, sum.examples += part.examples;
  }
  return sum;
}

TEST(Mf, Scaling_the_ratings_scales_the_errors_by_the_same_factor) {
  MfTestData train = planted(20'000, 200, 100, 1), test = planted(2'000, 200, 100, 2);
  const auto learnt = [&] {
    const MfTask task({train.spans(), test.spans(), 200, 100}, {.factors = 4});
    LocalTables tables(task.tables(), false);
    LocalParameters params(tables);
    double loss = 0;
    for (uint32_t e = 0; e < 5; ++e) loss = epoch_of(task, e, params).sum;
    return std::pair(rmse(task, params), std::sqrt(loss));
  };
  const auto [stars, star_loss] = learnt();
  for (MfTestData* part : {&train, &test}) {
    for (float& value : part->values) value *= 32;
  }
  const auto [points, point_loss] = learnt();
  EXPECT_NEAR(points, 32 * stars, 1e-3 * points);
  EXPECT_NEAR(point_loss, 32 * star_loss, 1e-3 * point_loss);
}

TEST(Mf, Planted_factors_are_found_down_to_the_noise) {
  const MfTestData train = planted(60'000, 400, 300, 1), test = planted(5'000, 400, 300, 2);
  for (const Optimizer optimizer : {Optimizer::adagrad, Optimizer::sgd}) {
    MfOptions options;
    options.factors = 4;
    options.l2 = 0.01f;
    options.optimizer = optimizer;
    const MfTask task({train.spans(), test.spans(), 400, 300}, options);
    LocalTables tables(task.tables(), false);
    LocalParameters params(tables);
    const double before = rmse(task, params);
    for (uint32_t e = 0; e < 40; ++e) epoch_of(task, e, params);
    EXPECT_GT(before, 0.8);
    EXPECT_LT(rmse(task, params), 0.34);
  }
}

TEST(Mf, The_known_items_of_each_user_do_not_depend_on_the_number_of_groups) {
  const MfTestData train = planted(500, 20, 30, 1);
  std::map<uint32_t, std::set<uint32_t>> rated;
  for (size_t i = 0; i < 500; ++i) rated[train.users[i]].insert(train.items[i]);
  for (const uint32_t groups : {1U, 3U}) {
    const MfTask task({train.spans(), {}, 21, 30}, {.groups = groups});
    std::string text;
    task.known([&](std::string_view line) { text += line; });
    const KnownItems known(text);
    for (uint32_t user = 0; user < 21; ++user) {
      const auto items = known.of(user);
      EXPECT_EQ(items, std::vector<uint32_t>(rated[user].begin(), rated[user].end()));
    }
    EXPECT_FALSE(known.has_user(20));
  }
}

TEST(Mf, The_saved_facts_have_the_sizes_and_the_rating_scale_that_predictions_need) {
  const std::vector<uint32_t> users = {0, 4}, items = {1, 2};
  const std::vector<float> values = {3, 4};
  MfOptions options;
  options.factors = 3;
  options.biases = false;
  const MfTask task({{users, items, values}, {}, 5, 7}, options);
  EXPECT_EQ(task.facts(), (std::map<std::string, double>{{"biases", 0},
                                                         {"factors", 3},
                                                         {"items", 7},
                                                         {"mean", 3.5},
                                                         {"unit", 0.5},
                                                         {"users", 5}}));
}

TEST(Mf, The_initial_loss_is_that_of_predicting_the_mean_rating) {
  const MfTestData train = planted(5'000, 100, 100, 3);
  MfOptions options;
  options.rate = 1e-9f, options.init_scale = 0;
  const MfTask task({train.spans(), {}, 100, 100}, options);
  LocalTables tables(task.tables(), false);
  LocalParameters params(tables);
  double mean = 0, squares = 0;
  for (const float v : train.values) mean += v / 5'000.0;
  for (const float v : train.values) squares += (v - mean) * (v - mean);
  const LossSum loss = epoch_of(task, 0, params);
  EXPECT_NEAR(loss.sum, squares, 1e-3 * squares);
  EXPECT_EQ(loss.examples, 5'000);
  EXPECT_EQ(rmse(task, params), -1) << "nothing to test on, so there is no metric";
}

TEST(Mf, Access_to_rows_by_pointer_gives_the_same_bits_as_direct_access) {
  const MfTestData train = planted(20'000, 211, 97, 4);
  for (const uint32_t batch : {1'000'000U, 100U}) {
    MfOptions options;
    options.workers = 2;
    options.batch = batch;
    const MfTask task({train.spans(), {}, 211, 97}, options);
    LocalTables one(task.tables(), false), other(task.tables(), true);
    LocalParameters direct(one), by_pointer(other, true);
    for (uint32_t e = 0; e < 2; ++e) {
      EXPECT_EQ(epoch_of(task, e, direct).sum, epoch_of(task, e, by_pointer).sum);
    }
    for (uint32_t k = 0; k < 211 + 97; ++k) {
      const auto a = one.row(kMfTable, Key{k}), b = other.row(kMfTable, Key{k});
      ASSERT_TRUE(std::equal(a.begin(), a.end(), b.begin())) << "row " << k;
    }
    EXPECT_EQ(direct.steps(), by_pointer.steps());
    EXPECT_EQ(direct.examples(), 40'000);
    EXPECT_EQ(batch == 100, by_pointer.prefetched() > 0);
  }
}

TEST(Mf, A_step_ends_after_each_batch_and_at_the_end_of_a_block) {
  const MfTestData train = planted(1'000, 50, 50, 5);
  MfOptions options;
  options.groups = 2;
  options.batch = 64;
  const MfTask task({train.spans(), {}, 50, 50}, options);
  for (const bool by_pointer : {false, true}) {
    LocalTables tables(task.tables(), false);
    LocalParameters params(tables, by_pointer);
    size_t steps = 0;
    for (const BlockSpec& block : task.plan(1).blocks) steps += (block.examples + 63) / 64;
    epoch_of(task, 0, params);
    EXPECT_EQ(params.steps(), steps);
  }
}

TEST(Mf, Every_rating_is_in_one_block_and_blocks_without_a_common_group_share_no_row) {
  const MfTestData train = planted(3'000, 70, 40, 6);
  MfBlockGrid grid;
  grid.build(train.spans(), 5, 3, 1);
  std::multiset<std::tuple<uint32_t, uint32_t, float>> want, got;
  for (size_t i = 0; i < 3'000; ++i) want.insert({train.users[i], train.items[i], train.values[i]});
  for (uint32_t b = 0; b < grid.blocks(); ++b) {
    for (const MfRating& r : grid.block(b)) {
      got.insert({r.user * 5 + grid.user_group(b), r.item * 3 + grid.item_group(b), r.value});
    }
  }
  EXPECT_EQ(got, want);
}

TEST(Mf, Nodes_that_share_tables_get_equally_many_groups_of_users) {
  const MfTestData train = planted(1'000, 70, 3, 7);
  MfOptions options;
  options.workers = options.parallelism.workers = 8;
  EXPECT_EQ(groups_for({train.spans(), {}, 70, 3}, options).first % 8, 0u);
}

TEST(Mf, There_are_enough_groups_for_all_workers_and_never_more_than_rows) {
  const MfTestData train = planted(1'000, 70, 3, 7);
  for (const uint32_t workers : {1U, 2U, 4U, 16U}) {
    MfOptions options;
    options.workers = workers;
    const MfTask task({train.spans(), {}, 70, 3}, options);
    std::set<uint32_t> users, items;
    uint32_t examples = 0;
    for (const BlockSpec& block : task.plan(workers).blocks) {
      users.insert(block.row_group), items.insert(block.column_group);
      examples += block.examples;
    }
    EXPECT_EQ(examples, 1'000);
    EXPECT_GE(users.size(), workers > 1 ? 2 * workers + 1 : 1);
    EXPECT_LE(items.size(), 3);
    for (const uint32_t u : users) EXPECT_FALSE(items.contains(u)) << "two groups share a number";
  }
}

TEST(Mf, Threads_on_the_same_rows_still_learn_with_and_without_latches) {
  const MfTestData train = planted(40'000, 200, 100, 8), test = planted(5'000, 200, 100, 9);
  for (const bool latched : {false, true}) {
    MfOptions options;
    options.factors = 4;
    options.l2 = 0.01f;
    options.workers = 2;
    const MfTask task({train.spans(), test.spans(), 200, 100}, options);
    LocalTables tables(task.tables(), latched);
    const auto work = [&](uint32_t first) {
      LocalParameters params(tables);
      const auto blocks = static_cast<uint32_t>(task.plan(2).blocks.size());
      for (uint32_t e = 0; e < 30; ++e) {
        for (uint32_t b = first; b < blocks; b += 2) task.train({b, e, {}}, params);
      }
    };
    std::thread other(work, 1);
    work(0);
    other.join();
    LocalParameters params(tables);
    EXPECT_LT(rmse(task, params), 0.36);
  }
}

TEST(Mf, Four_workers_that_sum_their_changes_after_each_step_still_reach_the_noise_level) {
  const MfTestData train = planted(60'000, 400, 300, 12), test = planted(5'000, 400, 300, 13);
  MfOptions options;
  options.factors = 4;
  options.l2 = 0.01f;
  options.workers = 4;
  const MfTask task({train.spans(), test.spans(), 400, 300}, options);
  LocalTables tables(task.tables(), false);
  SummedParameters::train(task, tables, 4, 40);
  LocalParameters params(tables);
  EXPECT_LT(rmse(task, params), 0.34);
}

TEST(Mf, The_error_for_divergence_states_the_learning_rate) {
  const MfTestData train = planted(2'000, 20, 20, 10);
  MfOptions options;
  options.optimizer = Optimizer::sgd;
  options.rate = 50;
  const MfTask task({train.spans(), {}, 20, 20}, options);
  LocalTables tables(task.tables(), false);
  LocalParameters params(tables);
  const std::string what = test::error_of([&] {
    for (uint32_t e = 0; e < 10; ++e) epoch_of(task, e, params);
  });
  EXPECT_NE(what.find("lower train.learning_rate (it is 50"), std::string::npos) << what;
}

TEST(Mf, The_error_for_divergence_states_the_rate_as_it_was_set_and_as_it_was_scaled) {
  const MfTestData train = planted(2'000, 20, 20, 10);
  MfOptions options;
  options.optimizer = Optimizer::sgd;
  options.rate = 12.5;
  options.parallelism = {.workers = 4, .averages = true};
  const MfTask task({train.spans(), {}, 20, 20}, options);
  LocalTables tables(task.tables(), false);
  LocalParameters params(tables);
  const std::string what = test::error_of([&] {
    for (uint32_t e = 0; e < 10; ++e) epoch_of(task, e, params);
  });
  EXPECT_NE(what.find("(it is 12.5, which is scaled to 50 for 4 workers)"), std::string::npos)
      << what;
}

TEST(Mf, Invalid_data_and_settings_are_rejected_with_an_error_that_names_the_problem) {
  MfTestData train = planted(10, 5, 5, 11);
  const auto make = [&](MfOptions options, uint32_t users) {
    return test::error_of([&] { MfTask({train.spans(), {}, users, 5}, options); });
  };
  train.users[7] = 8;
  EXPECT_NE(make({}, 5).find("user 8 is out of range: there are 5"), std::string::npos);
  EXPECT_NE(make({.factors = 0}, 9).find("model.dim"), std::string::npos);
  EXPECT_NE(make({.rate = -1}, 9).find("train.learning_rate"), std::string::npos);
  EXPECT_NE(make({.bias_l2 = -1}, 9).find("bias_l2"), std::string::npos);
  train = {};
  EXPECT_NE(make({}, 9).find("no ratings"), std::string::npos);
}

// User 1 and item 3 occur only in the held-out ratings, so their rows keep their random values.
TEST(Mf, A_held_out_rating_does_not_make_an_untrained_user_or_item_known) {
  const std::vector<uint32_t> users = {0, 2}, items = {1, 2};
  const std::vector<uint32_t> test_users = {0, 0, 1}, test_items = {2, 3, 1};
  const std::vector<float> values = {3, 4}, test_values = {3, 4, 5};
  const MfTask task({{users, items, values}, {test_users, test_items, test_values}, 3, 4, true},
                    {.groups = 1});
  std::string text;
  task.known([&](std::string_view line) { text += line; });
  EXPECT_EQ(text, "0: 1 2\n2: 2\n");
}

}  // namespace
}  // namespace hemiola
