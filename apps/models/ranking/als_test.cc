#include "models/ranking/als.h"

#include "models/ranking/ranking_for_test.h"

namespace hemiola {
namespace {

// With only three factors, the conjugate gradient steps reach the exact minimum.
void expect_the_minimum_after_each_epoch(const Clicks& clicks) {
  const AlsTask task(clicks, std::nullopt, {.factors = 3, .unclicked = 0.25, .batch = 7});
  Learner run(task);
  std::vector<double> gradient;
  const auto loss = [&] {
    double sum = 0;
    gradient.clear();
    for (uint32_t key = 0; key < 515; ++key) {
      for (const double v : run.row(key)) gradient.push_back(task.facts().at("penalty") * v);
    }
    for (uint32_t user = 0; user < 500; ++user) {
      for (uint32_t item = 500; item < 515; ++item) {
        const auto u = run.row(user), i = run.row(item);
        const bool clicked = task.clicks().has(user, item - 500);
        const double weight = clicked ? clicks.weight(user, item - 500) : 0.25;
        const double error = score(u, i) - clicked, weighted_error = weight * error;
        sum += weighted_error * error;
        for (size_t c = 0; c < 3; ++c) {
          gradient[3 * user + c] += weighted_error * i[c],
              gradient[3 * item + c] += weighted_error * u[c];
        }
      }
    }
    return sum;
  };
  for (uint32_t epoch = 0; epoch < 4; ++epoch) {
    const double before = loss();
    EXPECT_NEAR(run.epoch(epoch).sum, before, 1e-4 * before);
    EXPECT_LT(loss(), before);
    const std::span all(gradient);
    for (const double s : epoch % 2 ? all.last(45) : all.first(1500)) ASSERT_NEAR(s, 0, 1e-3);
  }
}

TEST(Als, Epochs_minimise_the_loss_over_all_pairs_alternately_for_users_and_for_items) {
  expect_the_minimum_after_each_epoch(Clicks(community_clicks(500, 15, 9).train, 0));
}

TEST(Als, Each_click_counts_in_the_loss_with_its_weight) {
  Ratings clicks = community_clicks(500, 15, 9).train;
  for (size_t i = 0; i < clicks.size(); ++i) clicks.value[i] = 0.25F * static_cast<float>(i % 7);
  expect_the_minimum_after_each_epoch(Clicks::with_weights(clicks, 0));
}

TEST(Als, Communities_are_learnt_identically_with_direct_access_and_access_by_pointer) {
  const AlsTask task = ranking_of(community_clicks(200, 100, 20), {.factors = 8, .batch = 100});
  Learner direct(task), by_pointer(task, true);
  EXPECT_LT(direct.evaluate().at("auc"), 0.6);
  for (uint32_t e = 0; e < 20; ++e) EXPECT_EQ(direct.epoch(e).sum, by_pointer.epoch(e).sum);
  for (uint32_t key = 0; key < 300; ++key) ASSERT_EQ(direct.row(key), by_pointer.row(key)) << key;
  EXPECT_EQ(direct.evaluate(), by_pointer.evaluate());
  EXPECT_GT(direct.evaluate().at("auc"), 0.86);
  EXPECT_GT(direct.evaluate().at("hit10"), 0.7);
}

TEST(Als, Each_click_is_in_one_block) {
  const RatingsSplit split = community_clicks(500, 50, 10);
  const AlsTask task = ranking_of(split, {.batch = 8});
  uint32_t examples = 0;
  for (const BlockSpec& block : task.plan(3).blocks) examples += block.examples;
  EXPECT_EQ(examples, task.clicks().size());
  EXPECT_EQ(Learner(task).epoch(0).examples, task.clicks().size());
}

TEST(Als, A_single_click_is_learnt_with_or_without_a_penalty) {
  for (const float l2 : {0.0F, RankingOptions().l2}) {
    const AlsTask task = ranking_of({{{0}, {0}, {1}, 1, 2}, {}}, {.l2 = l2});
    Learner run(task);
    for (uint32_t e = 0; e < 40; ++e) run.epoch(e);
    EXPECT_NEAR(score(run.row(0), run.row(1)), 1 - l2, 1e-3);
  }
}

TEST(Als, A_resumed_model_also_trains_on_its_earlier_clicks_except_those_in_the_test_set) {
  const RatingsSplit all = community_clicks(200, 100, 20);
  RatingsSplit new_data{{.users = 200, .items = 100}, all.test};
  RankingOptions options{.factors = 8};
  for (size_t i = 0; i < all.train.size(); ++i) {
    if (i < 400) add(new_data.train, all.train.user[i], all.train.item[i]);
    options.known.push_back({all.train.user[i], all.train.item[i]});
  }
  const auto auc = [&] {
    const AlsTask task = ranking_of(new_data, options);
    Learner run(task);
    for (uint32_t e = 0; e < 10; ++e) run.epoch(e);
    return run.evaluate().at("auc");
  };
  const double auc_with_earlier_clicks = auc();
  for (size_t i = 0; i < 500; ++i) options.known.push_back({all.test.user[i], all.test.item[i]});
  EXPECT_EQ(auc(), auc_with_earlier_clicks);
  options.known.clear();
  EXPECT_LT(auc(), auc_with_earlier_clicks - 0.1);
}

}  // namespace
}  // namespace hemiola
