#include "hemiola/unstable/kernels/fill.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <string>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/kernels/simd_for_test.h"

namespace hemiola {
namespace {

using Floats = std::vector<float>;

class FillTest : public test::SimdTest {};

TEST_P(FillTest, The_kernels_match_the_scalar_reference_exactly_at_every_length) {
  const FillKernels& fast = kernels_for<FillKernels>(GetParam());
  for (size_t n = 0; n <= 200; ++n) {
    for (const uint64_t place : {uint64_t{0}, mix(n), ~uint64_t{0}}) {
      Floats got(n + 2, 9), want(n + 2, 9);
      fast.uniform(got.data() + 1, n, place, -0.3F, 1.7F);
      FillKernels::plain.uniform(want.data() + 1, n, place, -0.3F, 1.7F);
      ASSERT_EQ(got, want) << n;
      fast.normal(got.data() + 1, n, place, 0.1F, 0.7F);
      FillKernels::plain.normal(want.data() + 1, n, place, 0.1F, 0.7F);
      ASSERT_EQ(got, want) << n;
      fast.drop(got.data() + 1, n, place, 0.3F);
      FillKernels::plain.drop(want.data() + 1, n, place, 0.3F);
      ASSERT_EQ(got, want) << n;
    }
  }
  Floats got(1 << 20), want(1 << 20);
  fast.normal(got.data(), got.size(), 7, 0, 1);
  FillKernels::plain.normal(want.data(), want.size(), 7, 0, 1);
  EXPECT_EQ(got, want) << "a sample that is large enough to include the tails";
}

HEMIOLA_FOR_EVERY_SIMD(FillTest);

// Generates random rows, each seeded with mix(seed, key) like the rows of a table.
Floats rows_of(bool normal, size_t rows, size_t length, uint64_t seed = 3) {
  Floats all(rows * length);
  for (size_t r = 0; r < rows; ++r) {
    const uint64_t place = mix(seed, r);
    if (normal) fill().normal(&all[r * length], length, place, 0, 1);
    if (!normal) fill().uniform(&all[r * length], length, place, 0, 1);
  }
  return all;
}

double normal_cdf(double x) { return 0.5 * std::erfc(-x / std::sqrt(2.0)); }

// Scaled by sqrt(n), the statistic exceeds 1.95 for one seed in a thousand.
template <class Cdf>
double ks_statistic(Floats values, const Cdf& cdf) {
  std::sort(values.begin(), values.end());
  const auto n = static_cast<double>(values.size());
  double most = 0;
  for (size_t i = 0; i < values.size(); ++i) {
    const double at = cdf(values[i]);
    const auto before = static_cast<double>(i);
    most = std::max({most, at - before / n, (before + 1) / n - at});
  }
  return most * std::sqrt(n);
}

TEST(Fill, Uniform_values_pass_the_Kolmogorov_Smirnov_test) {
  EXPECT_LT(ks_statistic(rows_of(false, 1 << 16, 16), [](double x) { return x; }), 1.95);
  EXPECT_LT(ks_statistic(rows_of(false, 1, 1 << 20), [](double x) { return x; }), 1.95);
}

TEST(Fill, Normal_values_follow_the_normal_distribution_also_in_the_tails) {
  const Floats values = rows_of(true, 1 << 17, 32);
  EXPECT_LT(ks_statistic(values, normal_cdf), 1.95);
  for (const double threshold : {2.5, 3.5, 4.5}) {
    const double expected = 2 * normal_cdf(-threshold) * static_cast<double>(values.size());
    const auto seen = static_cast<double>(std::count_if(
        values.begin(), values.end(), [&](float x) { return std::abs(x) > threshold; }));
    EXPECT_NEAR(seen, expected, 4 * std::sqrt(expected)) << "beyond " << threshold;
  }
  const auto [least, most] = std::minmax_element(values.begin(), values.end());
  EXPECT_GT(*least, -5.5F);
  EXPECT_LT(*most, 5.5F);
}

TEST(Fill, Dropout_is_reproducible_for_a_seed_and_preserves_the_mean) {
  Floats values(100'000, 1), again = values, other_seed = values;
  fill().drop(values.data(), values.size(), 77, 0.25F);
  fill().drop(again.data(), again.size(), 77, 0.25F);
  fill().drop(other_seed.data(), other_seed.size(), 78, 0.25F);
  EXPECT_EQ(values, again);
  EXPECT_NE(values, other_seed);
  EXPECT_NEAR(std::count(values.begin(), values.end(), 0.0F), 25'000, 600);
  EXPECT_EQ(*std::max_element(values.begin(), values.end()), 1 / 0.75F);
}

// For independent values with mean 0 and variance 1, the result is approximately standard normal.
double scaled_autocorrelation(const Floats& values, size_t lag) {
  double sum = 0;
  for (size_t i = lag; i < values.size(); ++i) sum += double{values[i]} * values[i - lag];
  return sum / std::sqrt(static_cast<double>(values.size() - lag));
}

TEST(Fill, Values_are_uncorrelated_within_a_row_between_rows_and_between_seeds) {
  const Floats values = rows_of(true, 1 << 15, 64);
  for (const size_t lag : {1, 2, 16, 63, 64, 128, 64 * 1024}) {
    EXPECT_LT(std::abs(scaled_autocorrelation(values, lag)), 4) << lag << " apart";
  }
  Floats squares = values;
  for (float& x : squares) x = (x * x - 1) / std::sqrt(2.0F);
  for (const size_t lag : {1, 2, 16, 63, 64, 128}) {
    EXPECT_LT(std::abs(scaled_autocorrelation(squares, lag)), 4) << "squares, " << lag << " apart";
  }
  Floats both = values;
  const Floats other = rows_of(true, 1 << 15, 64, 4);
  both.insert(both.end(), other.begin(), other.end());
  EXPECT_LT(std::abs(scaled_autocorrelation(both, values.size())), 4);
}

}  // namespace
}  // namespace hemiola
