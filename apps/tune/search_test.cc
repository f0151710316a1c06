#include "tune/search.h"

#include <gtest/gtest.h>

#include <cmath>

namespace hemiola {
namespace {

// Imitates the error of a model as a function of its learning rate and its penalty. It is a
// quadratic in which the two interact, and has no value where the rate is too high.
double error_at(const Point& at) {
  const double rate = at[0] - 0.7, penalty = at[1] - 0.35;
  if (at[0] > 0.85) return kNoValue;
  return 0.8 + rate * rate + 0.5 * penalty * penalty + 0.3 * rate * penalty;
}

TEST(Search, The_minimum_is_found_with_few_evaluations) {
  int evaluations = 0;
  const Point best = search({0.5, 0.5}, [&](const Point& at) {
    EXPECT_TRUE(evaluations > 0 || at == Point({0.5, 0.5}));
    ++evaluations;
    return error_at(at);
  });
  EXPECT_LT(error_at(best), 0.8005);
  EXPECT_LE(evaluations, 25);
}

TEST(Search, A_minimum_on_the_boundary_is_approached_without_leaving_the_unit_interval) {
  const Point best = search({0.5}, [](const Point& at) {
    EXPECT_TRUE(at[0] >= 0 && at[0] <= 1);
    return at[0];
  });
  EXPECT_LT(best[0], 0.1);
}

TEST(Search, The_search_ends_soon_after_the_function_stops_returning_values) {
  int evaluations = 0;
  const Point best = search({0.5, 0.5, 0.5}, [&](const Point& at) {
    return ++evaluations <= 2 ? at[0] * at[0] : kNoValue;
  });
  EXPECT_LE(evaluations, 20);
  EXPECT_EQ(best, Point({0.5, 0.5, 0.5}));
}

}  // namespace
}  // namespace hemiola
