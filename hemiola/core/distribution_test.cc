#include "hemiola/core/distribution.h"

#include <gtest/gtest.h>

#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

SamplerSpec weighted(std::vector<float> weights) {
  SamplerSpec spec{"test", TableId{0}, Key{10}, static_cast<uint32_t>(weights.size()), nullptr};
  spec.weights = std::make_shared<const std::vector<float>>(std::move(weights));
  return spec;
}

// Draws `draws` keys from `drawn`, and returns Pearson's chi-square statistic against the
// probabilities of `distribution`, over its keys of nonzero weight.
double chi_square(const Distribution& drawn, const Distribution& distribution, int draws,
                  uint64_t seed) {
  Random random(seed);
  std::vector<int> seen(distribution.count());
  for (int i = 0; i < draws; ++i) {
    ++seen.at(drawn.draw(random).value - distribution.first().value);
  }
  double sum = 0;
  for (uint32_t i = 0; i < seen.size(); ++i) {
    const double expected = draws * distribution.probability(Key{distribution.first().value + i});
    if (expected == 0) {
      EXPECT_EQ(seen[i], 0) << "key without weight";
    } else {
      sum += (seen[i] - expected) * (seen[i] - expected) / expected;
    }
  }
  return sum;
}

TEST(DistributionTest, Keys_are_drawn_in_proportion_to_their_weights) {
  std::vector<float> weights;
  for (int i = 0; i < 100; ++i) weights.push_back(1.0F / static_cast<float>(1 + i));
  weights[7] = 0;
  const Distribution skewed(weighted(weights));
  // With 98 degrees of freedom, the statistic exceeds 149 about once in a thousand times.
  EXPECT_LT(chi_square(skewed, skewed, 1'000'000, 3), 149);
}

TEST(DistributionTest, Without_weights_all_keys_are_equally_likely) {
  const Distribution uniform({"test", TableId{0}, Key{5}, 100, nullptr});
  EXPECT_LT(chi_square(uniform, uniform, 1'000'000, 4), 149);
  EXPECT_EQ(uniform.probability(Key{4}), 0);
  EXPECT_EQ(uniform.probability(Key{5}), 0.01);
}

TEST(DistributionTest, Control_the_chi_square_statistic_detects_wrong_weights) {
  const Distribution drawn(weighted({1, 2, 3, 4}));
  EXPECT_GT(chi_square(drawn, Distribution(weighted({1, 1, 1, 1})), 10'000, 1), 149);
}

TEST(DistributionTest, An_empty_range_and_all_zero_or_negative_weights_are_rejected) {
  EXPECT_THROW(Distribution({"test", TableId{0}, Key{0}, 0, nullptr}), Error);
  EXPECT_THROW(Distribution(weighted({0, 0})), Error);
  EXPECT_THROW(Distribution(weighted({1, -1})), Error);
}

}  // namespace
}  // namespace hemiola
