#include "tune/search.h"

#include <gtest/gtest.h>

#include <cmath>

namespace hemiola {
namespace {

// Like the error of a model by its learning rate and its penalty: a bent valley, and no result at
// all where the rate is too high.
double error_at(const Point& at) {
  const double rate = at[0] - 0.7, penalty = at[1] - 0.35;
  if (at[0] > 0.85) return kNoValue;
  return 0.8 + rate * rate + 0.5 * penalty * penalty + 0.3 * rate * penalty;
}

TEST(Search, It_finds_the_best_point_with_few_questions) {
  int asked = 0;
  const Point best = search({0.5, 0.5}, [&](const Point& at) {
    EXPECT_TRUE(asked > 0 || at == Point({0.5, 0.5}));
    ++asked;
    return error_at(at);
  });
  EXPECT_LT(error_at(best), 0.8005);
  EXPECT_LE(asked, 25);
}

TEST(Search, A_best_point_at_the_edge_is_reached_but_not_passed) {
  const Point best = search({0.5}, [](const Point& at) {
    EXPECT_TRUE(at[0] >= 0 && at[0] <= 1);
    return at[0];
  });
  EXPECT_LT(best[0], 0.1);
}

TEST(Search, It_ends_soon_when_there_are_no_more_values) {
  int asked = 0;
  const Point best = search(
      {0.5, 0.5, 0.5}, [&](const Point& at) { return ++asked <= 2 ? at[0] * at[0] : kNoValue; });
  EXPECT_LE(asked, 20);
  EXPECT_EQ(best, Point({0.5, 0.5, 0.5}));
}

}  // namespace
}  // namespace hemiola
