#include "hemiola/core/fingerprints.h"

#include <gtest/gtest.h>

#include <cmath>

namespace hemiola {
namespace {

bool differ(const Fingerprints& a, const Fingerprints& b) {
  EXPECT_EQ(first_difference(a, b) == nullptr, first_difference(b, a) == nullptr);
  return first_difference(a, b) != nullptr;
}

TEST(Fingerprints, Only_common_names_are_compared_and_repeated_ones_in_order) {
  const Fingerprint a{.name = "a", .hash = 1}, other_a{.name = "a", .hash = 2}, b{.name = "b"};
  EXPECT_FALSE(differ({a, b}, {a}));
  EXPECT_TRUE(differ({a, b}, {b, other_a}));
  EXPECT_FALSE(differ({a, b, other_a}, {a, other_a}));
  EXPECT_TRUE(differ({a, other_a}, {other_a, a}));
}

TEST(Fingerprints, The_larger_tolerance_counts_and_an_infinite_one_excuses_the_hash) {
  const Fingerprint exact{.values = {0, 0}};
  EXPECT_FALSE(differ({exact}, {{.values = {3, 4}, .tolerance = 5}}));
  EXPECT_TRUE(differ({exact}, {{.values = {3, 4}, .tolerance = 4.9}}));
  EXPECT_TRUE(differ({exact}, {{.hash = 1, .values = {0, 0}, .tolerance = 5}}));
  EXPECT_FALSE(differ({exact}, {{.hash = 1, .tolerance = INFINITY}}));
}

}  // namespace
}  // namespace hemiola
