#include "models/ranking/bpr.h"

#include "models/ranking/ranking_for_test.h"

namespace hemiola {
namespace {

// There are two items and user 0 clicked item 0, so the negative sample must be item 1.
TEST(Bpr, A_step_goes_down_the_gradient_of_the_loss) {
  RankingOptions options{.factors = 5, .l2 = 0.3f, .rate = 0.5f};
  const auto task = ranking_of<BprTask>({{{0}, {0}, {1}, 1, 2}, {}}, options);
  Learner run(task);
  std::vector<std::vector<double>> rows = {run.row(0), run.row(1), run.row(2)};
  const auto loss = [&](double l2) {
    double sum = std::log1p(std::exp(score(rows[0], rows[2]) - score(rows[0], rows[1])));
    for (const auto& row : rows) {
      for (const double v : row) sum += 0.5 * l2 * v * v;
    }
    return sum;
  };
  std::vector<std::vector<double>> expected = rows;
  for (size_t r = 0; r < 3; ++r) {
    for (size_t c = 0; c < 5; ++c) {
      constexpr double kStep = 1e-5;
      const double before = rows[r][c];
      rows[r][c] = before + kStep;
      const double above = loss(options.l2);
      rows[r][c] = before - kStep;
      expected[r][c] -= options.rate * (above - loss(options.l2)) / (2 * kStep);
      rows[r][c] = before;
    }
  }
  EXPECT_NEAR(run.epoch(0).sum, loss(0), 1e-6);
  for (uint32_t r = 0; r < 3; ++r) {
    for (size_t c = 0; c < 5; ++c)
      EXPECT_NEAR(run.row(r)[c], expected[r][c], 1e-6) << r << " " << c;
  }
}

TEST(Bpr, Communities_are_learnt_identically_with_direct_access_and_access_by_pointer) {
  const auto task = ranking_of<BprTask>(community_clicks(200, 100, 20),
                                        {.factors = 8, .l2 = 0.03f, .rate = 0.2f, .batch = 100});
  Learner direct(task), by_pointer(task, true);
  EXPECT_LT(direct.evaluate().at("auc"), 0.6);
  for (uint32_t e = 0; e < 20; ++e) EXPECT_EQ(direct.epoch(e).sum, by_pointer.epoch(e).sum);
  for (uint32_t key = 0; key < 300; ++key) ASSERT_EQ(direct.row(key), by_pointer.row(key)) << key;
  EXPECT_GT(by_pointer.params.prefetched(), 0U);
  EXPECT_EQ(direct.evaluate(), by_pointer.evaluate());
  EXPECT_GT(direct.evaluate().at("auc"), 0.86);
  EXPECT_GT(direct.evaluate().at("hit10"), 0.7);
}

TEST(Bpr, Each_click_is_in_one_block) {
  const RatingsSplit split = community_clicks(500, 50, 10);
  const auto task = ranking_of<BprTask>(split, {.batch = 8});
  uint32_t examples = 0;
  for (const BlockSpec& block : task.plan(3).blocks) examples += block.examples;
  EXPECT_EQ(examples, task.clicks().size());
  EXPECT_EQ(Learner(task).epoch(0).examples, task.clicks().size());
}

TEST(Bpr, A_user_who_clicked_every_item_causes_no_loss_and_no_update) {
  const auto task = ranking_of<BprTask>({{{0, 0}, {0, 1}, {1, 1}, 1, 2}, {}}, {});
  Learner run(task);
  const auto before = run.row(0);
  EXPECT_EQ(run.epoch(0).sum, 0);
  EXPECT_EQ(run.row(0), before);
}

}  // namespace
}  // namespace hemiola
