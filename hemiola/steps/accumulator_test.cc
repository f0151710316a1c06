#include "hemiola/steps/accumulator.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <cstring>

#include "hemiola/core/random.h"
#include "hemiola/steps/sum_kernels.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola::steps {
namespace {

// Normally distributed values whose magnitudes range over twelve powers of ten.
std::vector<float> spread_values(Random& random, size_t count) {
  std::vector<float> values(count);
  for (float& value : values) {
    value = static_cast<float>(random.normal() * std::pow(10, random.uniform(-12, 0)));
  }
  return values;
}

std::vector<float> mean_of(const std::vector<std::vector<float>>& terms, Range range) {
  const size_t size = terms[0].size();
  const auto count = static_cast<uint32_t>(terms.size());
  const Options options{{{"tensor", size}}};
  Accumulator accumulator(options);
  const OpenStep open{.ranges = {range}};
  for (const std::span<const float> term : terms) accumulator.add({&term, 1}, 1, open, 0, count);
  const Bytes sums = accumulator.sums_in(accumulator.segment(), {0, size});
  const StepOutcome outcome{count, {.weight = static_cast<double>(count)}, {1}};
  accumulator.finish({0, size}, {sums}, {}, outcome, open, false);
  return {accumulator.result(0).begin(), accumulator.result(0).end()};
}

TEST(Accumulator, Every_instruction_set_truncates_to_the_same_integers) {
  Random random(1);
  std::vector<float> values = spread_values(random, 1001);
  values.insert(values.end(), {0.0F, -0.0F, 1e-42F, 3.999F});
  const Range range = Range::around(129);
  for (Simd simd = Simd::baseline; simd <= simd_here(); simd = Simd{uint8_t(uint8_t(simd) + 1)}) {
    std::vector<uint64_t> sums(values.size(), 5);
    const auto add = kernels_for<SumKernels>(simd).add_fixed;
    EXPECT_EQ(add(sums.data(), values.data(), values.size(), 3, range.top(8), true), 130);
    add(sums.data(), values.data(), values.size(), 3, range.top(8), false);
    for (size_t i = 0; i < values.size(); ++i) {
      const auto expected =
          static_cast<int64_t>(static_cast<double>(3 * values[i]) / range.unit(8));
      ASSERT_EQ(static_cast<int64_t>(sums[i]), 2 * expected) << i;
    }
  }
}

TEST(Accumulator, Every_instruction_set_rounds_a_total_as_the_plain_conversion_does) {
  Random random(3);
  std::vector<int64_t> sums{0, -1, INT64_MIN, INT64_MAX,
                            (int64_t{1} << 60) + (int64_t{1} << 36) + 1};
  for (int i = 0; i < 10'000; ++i) sums.push_back(static_cast<int64_t>(random()) >> i % 64);
  const std::byte* array = std::as_bytes(std::span(sums)).data();
  for (Simd simd = Simd::baseline; simd <= simd_here(); simd = Simd{uint8_t(uint8_t(simd) + 1)}) {
    for (const double factor : {1.0, 1e-9 / 3}) {
      std::vector<float> result(sums.size());
      kernels_for<SumKernels>(simd).finish_fixed(result.data(), {&array, 1}, sums.size(), factor);
      for (size_t i = 0; i < sums.size(); ++i) {
        ASSERT_EQ(result[i], static_cast<float>(static_cast<double>(sums[i]) * factor)) << sums[i];
      }
    }
  }
}

TEST(Accumulator, Any_number_of_long_terms_is_combined) {
  Random random(4);
  const Options options{{{"tensor", 2001}}};
  std::vector<uint64_t> term(2001), expected(term.size()), total(term.size());
  for (std::vector<Bytes> terms; terms.size() < 6;) {
    for (size_t i = 0; i < term.size(); ++i) expected[i] += term[i] = random();
    terms.push_back(Bytes::copy_of(std::as_bytes(std::span(term))));
    const Bytes message = Accumulator(options).partial_sum({0, term.size()}, terms, {});
    std::memcpy(total.data(), message.data(), message.size());
    ASSERT_EQ(total, expected) << terms.size();
  }
}

TEST(Accumulator, The_mean_is_independent_of_the_order_and_as_accurate_as_a_sum_of_doubles) {
  Random random(2);
  std::vector<std::vector<float>> terms;
  for (int i = 0; i < 32; ++i) terms.push_back(spread_values(random, 500));
  const std::vector<float> mean = mean_of(terms, Range{});
  std::ranges::shuffle(terms, random);
  EXPECT_EQ(mean_of(terms, Range{}), mean);
  for (size_t i = 0; i < mean.size(); ++i) {
    double exact = 0;
    for (const auto& term : terms) exact += term[i] / 32.0;
    EXPECT_NEAR(mean[i], exact, 6e-8 * std::abs(exact) + Range{}.unit(32));
  }
}

TEST(Accumulator, The_largest_values_that_fit_do_not_overflow_the_sum) {
  const float largest = std::nextafter(2.0F, 0.0F);
  for (const size_t count : {1, 2, 3, 64}) {
    const std::vector<float> term{largest, -largest};
    EXPECT_EQ(mean_of(std::vector(count, term), Range{127}), term) << count;
  }
}

TEST(Range, The_range_around_an_exponent_always_fits_that_exponent) {
  for (Exponent largest = 1; largest < kNotFinite; ++largest) {
    EXPECT_TRUE(Range::around(largest).fits(largest, 1 << 20)) << largest;
  }
  EXPECT_FALSE(Range{130}.fits(131, 8));
  EXPECT_FALSE(Range{130}.fits(90, 8));
}

}  // namespace
}  // namespace hemiola::steps
