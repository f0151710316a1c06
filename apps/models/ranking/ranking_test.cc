#include "models/ranking/ranking.h"

#include <gtest/gtest.h>

#include <cmath>
#include <numeric>

#include "hemiola/io/files_for_test.h"
#include "hemiola/unstable/core/check.h"
#include "models/ranking/ranking_for_test.h"

namespace hemiola {
namespace {

TEST(Ranking, The_metrics_agree_with_those_computed_from_a_sorted_list) {
  const AlsTask task = ranking_of(community_clicks(60, 40, 12), {.factors = 6});
  Learner run(task);
  run.epoch(0);
  double users = 0, auc = 0, hit = 0, ndcg = 0;
  for (uint32_t user = 0; user < 60; ++user) {
    std::vector<std::pair<double, bool>> list;  // the score, and whether it is a test item
    for (uint32_t item = 0; item < 40; ++item) {
      if (task.clicks().has(user, item)) continue;
      list.emplace_back(score(run.row(user), run.row(60 + item)), task.test().has(user, item));
    }
    std::sort(list.rbegin(), list.rend());
    double ordered_pairs = 0, pairs = 0, gain = 0, ideal_gain = 0, test_items = 0;
    for (size_t i = 0; i < list.size(); ++i) {
      for (size_t j = 0; j < list.size(); ++j) {
        if (list[i].second && !list[j].second) ordered_pairs += i < j, ++pairs;
      }
      if (i < 10 && list[i].second) gain += 1 / std::log2(i + 2.0);
      if (list[i].second && ++test_items <= 10) ideal_gain += 1 / std::log2(test_items + 1);
    }
    if (test_items == 0) continue;
    ++users, auc += ordered_pairs / pairs, hit += gain > 0, ndcg += gain / ideal_gain;
  }
  const auto measured = run.evaluate();
  EXPECT_NEAR(measured.at("auc"), auc / users, 1e-9);
  EXPECT_NEAR(measured.at("hit10"), hit / users, 1e-9);
  EXPECT_NEAR(measured.at("ndcg10"), ndcg / users, 1e-9);
}

TEST(Ranking, The_auc_is_0_when_all_scores_are_tied) {
  const AlsTask task = ranking_of(community_clicks(60, 40, 12), {});
  Learner run(task);
  for (uint32_t key = 0; key < 100; ++key) {
    for (float& v : run.tables.row(kTable, Key{key})) v = 1;
  }
  EXPECT_EQ(run.evaluate().at("auc"), 0);
}

TEST(Ranking, The_known_items_text_lists_the_clicked_items_of_each_user) {
  const AlsTask task = ranking_of({{{2, 0, 0}, {2, 3, 1}, {1, 1, 1}, 3, 4}, {}}, {});
  std::string text;
  task.known([&](std::string_view line) { text += line; });
  EXPECT_EQ(text, "0: 1 3\n2: 2\n");
}

TEST(Ranking, An_empty_training_set_and_a_loss_that_is_not_finite_are_errors) {
  const RatingsSplit low{{{0}, {0}, {3}, 1, 2}, {}};
  EXPECT_EQ(test::error_of([&] { ranking_of(low, {.min_rating = 4}); }),
            "ranking: there are no clicks to train on; lower model.min_rating");
  const AlsTask diverging = ranking_of(community_clicks(50, 50, 10), {.rate = 1e30f});
  Learner run(diverging);
  EXPECT_EQ(test::error_of([&] {
              for (uint32_t e = 0; e < 9; ++e) run.epoch(e);
            }).substr(0, 46),
            "ranking: the loss is not a finite number in ep");
}

// A random ranking has an AUC of 0.5.
TEST(Ranking, MovieLens_100k_is_ranked_well) {
  const std::string path = test::shared_data("ml-100k/u.data.zst");
  if (path.empty()) GTEST_SKIP() << "../shared/data/ml-100k is not here";
  const Ratings all = read_ratings(path).train;
  RatingsSplit split;
  for (size_t i = 0; i < all.size(); ++i) {
    if (all.value[i] >= 4) add(i % 5 == 0 ? split.test : split.train, all.user[i], all.item[i]);
  }
  for (Ratings* r : {&split.train, &split.test}) r->users = all.users, r->items = all.items;
  const AlsTask task = ranking_of(split, {});
  Learner run(task);
  for (uint32_t e = 0; e < 15; ++e) run.epoch(e);
  const auto measured = run.evaluate();
  std::printf("auc %.4f hit10 %.4f ndcg10 %.4f\n", measured.at("auc"), measured.at("hit10"),
              measured.at("ndcg10"));
  EXPECT_GT(measured.at("auc"), 0.91);
  EXPECT_GT(measured.at("ndcg10"), 0.2);
}

// User 1 and item 3 occur only in the held-out clicks, so their rows keep their random values.
TEST(Ranking, A_held_out_click_does_not_make_an_untrained_user_or_item_known) {
  const AlsTask task =
      ranking_of({{{0, 2}, {1, 2}, {1, 1}, 3, 4}, {{0, 0, 1}, {2, 3, 1}, {1, 1, 1}, 3, 4}},
                 {.knows_test = true});
  std::string text;
  task.known([&](std::string_view line) { text += line; });
  EXPECT_EQ(text, "0: 1 2\n2: 2\n");
}

TEST(Ranking, A_user_or_item_of_an_earlier_model_counts_as_trained) {
  const AlsTask task = ranking_of({{{0}, {1}, {1}, 3, 4}, {{0, 1}, {3, 1}, {1, 1}, 3, 4}},
                                  {.knows_test = true, .known = {{1, 3}}});
  std::string text;
  task.known([&](std::string_view line) { text += line; });
  EXPECT_EQ(text, "0: 1 3\n1: 1 3\n");
}

}  // namespace
}  // namespace hemiola
