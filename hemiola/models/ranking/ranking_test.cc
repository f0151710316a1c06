#include "hemiola/models/ranking/ranking.h"

#include <gtest/gtest.h>

#include <cmath>
#include <numeric>

#include "hemiola/core/check.h"
#include "hemiola/data/test_files.h"
#include "hemiola/models/local_parameters.h"

namespace hemiola {
namespace {

constexpr TableId kTable{0};

void add(Ratings& to, uint32_t user, uint32_t item) {
  to.user.push_back(user), to.item.push_back(item), to.value.push_back(1);
}

// Users and items are of five circles; nine clicks of ten stay in the user's own.
RatingsSplit circles(uint32_t users, uint32_t items, uint32_t clicks) {
  RatingsSplit split;
  Random random(7);
  for (uint32_t i = 0; i < users * clicks; ++i) {
    const uint32_t user = i % users, any = static_cast<uint32_t>(random.below(items / 5)) * 5;
    const auto circle = random.chance(0.9) ? user % 5 : static_cast<uint32_t>(random.below(5));
    add(i < users * clicks / 5 ? split.test : split.train, user, any + circle);
  }
  for (Ratings* r : {&split.train, &split.test}) r->users = users, r->items = items;
  return split;
}

RankingTask ranking_of(const RatingsSplit& split, const RankingOptions& options) {
  const Clicks clicks(split.train, options.min_rating);
  return {clicks, Clicks(split.test, options.min_rating, clicks), options};
}

struct Learner {
  explicit Learner(const RankingTask& of, bool by_pointer = false)
      : task(of),
        tables(task.tables(), by_pointer),
        params(tables, task.samplers(), 3, by_pointer) {}

  LossSum epoch(uint32_t number) {
    LossSum sum;
    for (uint32_t b = 0; b < task.plan(1).blocks.size(); ++b) {
      const LossSum part = task.train({b, number, {}}, params);
      sum.sum += part.sum, sum.examples += part.examples;
    }
    return sum;
  }
  std::map<std::string, double> measured() {
    std::vector<double> sums(task.metric_sums());
    for (uint32_t p = 0; p < task.evaluation_parts(); ++p) task.evaluate(p, params, sums);
    std::map<std::string, double> all;
    for (const Metric& m : task.metrics(sums)) all[m.name] = m.value;
    return all;
  }
  std::vector<double> row(uint32_t key) {
    const auto row = tables.row(kTable, Key{key});
    return {row.begin(), row.end()};
  }

  const RankingTask& task;
  LocalTables tables;
  LocalParameters params;
};

double score(const std::vector<double>& user, const std::vector<double>& item) {
  return std::inner_product(user.begin(), user.end(), item.begin(), 0.0);
}

// With three factors the conjugate steps reach the minimum.
TEST(Ranking, Epochs_bring_users_and_items_in_turn_to_the_minimum_of_the_loss_over_all_pairs) {
  const RankingTask task =
      ranking_of(circles(500, 15, 9), {.factors = 3, .unclicked = 0.25, .batch = 7});
  Learner run(task);
  std::vector<double> slopes;
  const auto loss = [&] {
    double sum = 0;
    slopes.clear();
    for (uint32_t key = 0; key < 515; ++key) {
      for (const double v : run.row(key)) slopes.push_back(task.facts().at("penalty") * v);
    }
    for (uint32_t user = 0; user < 500; ++user) {
      for (uint32_t item = 500; item < 515; ++item) {
        const auto u = run.row(user), i = run.row(item);
        const bool clicked = task.clicks().has(user, item - 500);
        const double error = score(u, i) - clicked, pull = (clicked ? 1 : 0.25) * error;
        sum += pull * error;
        for (size_t c = 0; c < 3; ++c) {
          slopes[3 * user + c] += pull * i[c], slopes[3 * item + c] += pull * u[c];
        }
      }
    }
    return sum;
  };
  for (uint32_t epoch = 0; epoch < 4; ++epoch) {
    const double before = loss();
    EXPECT_NEAR(run.epoch(epoch).sum, before, 1e-4 * before);
    EXPECT_LT(loss(), before);
    const std::span all(slopes);
    for (const double s : epoch % 2 ? all.last(45) : all.first(1500)) ASSERT_NEAR(s, 0, 1e-3);
  }
}

TEST(Ranking, Circles_of_taste_are_found_directly_and_by_pointer_alike) {
  const RankingTask task = ranking_of(circles(200, 100, 20), {.factors = 8, .batch = 100});
  Learner direct(task), by_pointer(task, true);
  EXPECT_LT(direct.measured().at("auc"), 0.6);
  for (uint32_t e = 0; e < 20; ++e) EXPECT_EQ(direct.epoch(e).sum, by_pointer.epoch(e).sum);
  for (uint32_t key = 0; key < 300; ++key) ASSERT_EQ(direct.row(key), by_pointer.row(key)) << key;
  EXPECT_EQ(direct.measured(), by_pointer.measured());
  EXPECT_GT(direct.measured().at("auc"), 0.86);
  EXPECT_GT(direct.measured().at("hit10"), 0.7);
}

TEST(Ranking, What_is_measured_is_what_a_sorted_list_says) {
  const RankingTask task = ranking_of(circles(60, 40, 12), {.factors = 6});
  Learner run(task);
  run.epoch(0);
  double users = 0, auc = 0, hit = 0, ndcg = 0;
  for (uint32_t user = 0; user < 60; ++user) {
    std::vector<std::pair<double, bool>> list;  // score, whether it is wanted
    for (uint32_t item = 0; item < 40; ++item) {
      if (task.clicks().has(user, item)) continue;
      list.emplace_back(score(run.row(user), run.row(60 + item)), task.test().has(user, item));
    }
    std::sort(list.rbegin(), list.rend());
    double right = 0, pairs = 0, gain = 0, most = 0, wanted = 0;
    for (size_t i = 0; i < list.size(); ++i) {
      for (size_t j = 0; j < list.size(); ++j) {
        if (list[i].second && !list[j].second) right += i < j, ++pairs;
      }
      if (i < 10 && list[i].second) gain += 1 / std::log2(i + 2.0);
      if (list[i].second && ++wanted <= 10) most += 1 / std::log2(wanted + 1);
    }
    if (wanted == 0) continue;
    ++users, auc += right / pairs, hit += gain > 0, ndcg += gain / most;
  }
  const auto measured = run.measured();
  EXPECT_NEAR(measured.at("auc"), auc / users, 1e-9);
  EXPECT_NEAR(measured.at("hit10"), hit / users, 1e-9);
  EXPECT_NEAR(measured.at("ndcg10"), ndcg / users, 1e-9);
}

TEST(Ranking, Rows_that_are_all_alike_rank_nothing_high) {
  const RankingTask task = ranking_of(circles(60, 40, 12), {});
  Learner run(task);
  for (uint32_t key = 0; key < 100; ++key) {
    for (float& v : run.tables.row(kTable, Key{key})) v = 1;
  }
  EXPECT_EQ(run.measured().at("auc"), 0);
}

TEST(Ranking, Each_click_is_in_one_block) {
  const RatingsSplit split = circles(500, 50, 10);
  const RankingTask task = ranking_of(split, {.batch = 8});
  uint32_t examples = 0;
  for (const BlockSpec& block : task.plan(3).blocks) examples += block.examples;
  EXPECT_EQ(examples, task.clicks().size());
  EXPECT_EQ(Learner(task).epoch(0).examples, task.clicks().size());
}

TEST(Ranking, What_is_known_are_the_items_of_each_user) {
  const RankingTask task = ranking_of({{{2, 0, 0}, {2, 3, 1}, {1, 1, 1}, 3, 4}, {}}, {});
  std::string text;
  task.known([&](std::string_view line) { text += line; });
  EXPECT_EQ(text, "0: 1 3\n2: 2\n");
}

TEST(Ranking, A_single_click_is_learnt_with_or_without_a_penalty) {
  for (const float l2 : {0.0F, RankingOptions().l2}) {
    const RankingTask task = ranking_of({{{0}, {0}, {1}, 1, 2}, {}}, {.l2 = l2});
    Learner run(task);
    for (uint32_t e = 0; e < 40; ++e) run.epoch(e);
    EXPECT_NEAR(score(run.row(0), run.row(1)), 1 - l2, 1e-3);
  }
}

TEST(Ranking, Clicks_of_a_resumed_model_are_not_forgotten_unless_they_are_tested) {
  const RatingsSplit all = circles(200, 100, 20);
  RatingsSplit news{{.users = 200, .items = 100}, all.test};
  RankingOptions options{.factors = 8};
  for (size_t i = 0; i < all.train.size(); ++i) {
    if (i < 400) add(news.train, all.train.user[i], all.train.item[i]);
    options.known.push_back({all.train.user[i], all.train.item[i]});
  }
  const auto auc = [&] {
    const RankingTask task = ranking_of(news, options);
    Learner run(task);
    for (uint32_t e = 0; e < 10; ++e) run.epoch(e);
    return run.measured().at("auc");
  };
  const double fair = auc();
  for (size_t i = 0; i < 500; ++i) options.known.push_back({all.test.user[i], all.test.item[i]});
  EXPECT_EQ(auc(), fair);
  options.known.clear();
  EXPECT_LT(auc(), fair - 0.1);
}

TEST(Ranking, What_cannot_be_is_told) {
  const RatingsSplit low{{{0}, {0}, {3}, 1, 2}, {}};
  EXPECT_EQ(test::error_of([&] { ranking_of(low, {.min_rating = 4}); }),
            "ranking: there are no clicks to train on; lower model.min_rating");
  const RankingTask wild = ranking_of(circles(50, 50, 10), {.rate = 1e30f});
  Learner run(wild);
  EXPECT_EQ(test::error_of([&] {
              for (uint32_t e = 0; e < 9; ++e) run.epoch(e);
            }).substr(0, 46),
            "ranking: the loss is not a finite number in ep");
}

// By chance the AUC is 0.5.
TEST(Ranking, MovieLens_100k_is_ranked_well) {
  const std::string path = test::shared_data("ml-100k/u.data.zst");
  if (path.empty()) GTEST_SKIP() << "../shared/data/ml-100k is not here";
  const Ratings all = read_ratings(path).train;
  RatingsSplit split;
  for (size_t i = 0; i < all.size(); ++i) {
    if (all.value[i] >= 4) add(i % 5 == 0 ? split.test : split.train, all.user[i], all.item[i]);
  }
  for (Ratings* r : {&split.train, &split.test}) r->users = all.users, r->items = all.items;
  const RankingTask task = ranking_of(split, {});
  Learner run(task);
  for (uint32_t e = 0; e < 15; ++e) run.epoch(e);
  const auto measured = run.measured();
  std::printf("auc %.4f hit10 %.4f ndcg10 %.4f\n", measured.at("auc"), measured.at("hit10"),
              measured.at("ndcg10"));
  EXPECT_GT(measured.at("auc"), 0.91);
  EXPECT_GT(measured.at("ndcg10"), 0.2);
}

}  // namespace
}  // namespace hemiola
