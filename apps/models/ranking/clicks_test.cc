#include "models/ranking/clicks.h"

#include <gtest/gtest.h>

#include <cmath>

#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

std::vector<uint32_t> items(const Clicks& clicks, uint32_t user) {
  const auto of = clicks.of(user);
  return {of.begin(), of.end()};
}

TEST(Clicks, The_items_of_a_user_are_sorted_and_have_no_duplicates) {
  const Clicks clicks({{1, 0, 1, 1, 1}, {7, 3, 2, 7, 5}, {5, 5, 4, 5, 1}, 3, 8}, 4);
  EXPECT_EQ(clicks.size(), 3U);
  EXPECT_EQ(items(clicks, 0), (std::vector<uint32_t>{3}));
  EXPECT_EQ(items(clicks, 1), (std::vector<uint32_t>{2, 7}));
  EXPECT_TRUE(clicks.of(2).empty());
  EXPECT_TRUE(clicks.has(1, 7));
  EXPECT_FALSE(clicks.has(1, 5)) << "its rating is too low";
}

TEST(Clicks, The_weights_of_a_repeated_click_add_up_and_are_kept_by_transposition) {
  const Clicks clicks = Clicks::with_weights({{1, 0, 1, 1}, {7, 7, 2, 7}, {5, 3, 4, 0.5}, 2, 8}, 0);
  EXPECT_EQ(clicks.weight(1, 7), 5.5);
  EXPECT_EQ(clicks.weights_of(1)[0], 4);
  EXPECT_EQ(clicks.transposed().weight(7, 1), 5.5);
  EXPECT_EQ(clicks.transposed().weight(7, 0), 3);
  for (const float wrong : {-1.0F, INFINITY}) {
    EXPECT_THROW(Clicks::with_weights({{0}, {0}, {wrong}, 1, 1}, 0), Error);
  }
}

TEST(Clicks, Clicks_that_are_in_another_set_can_be_left_out) {
  const Clicks train({{0, 1}, {1, 1}, {1, 1}, 2, 3}, 0);
  const Clicks test({{0, 0, 1}, {1, 2, 0}, {1, 1, 1}, 2, 3}, 0, train);
  EXPECT_EQ(items(test, 0), (std::vector<uint32_t>{2}));
  EXPECT_EQ(items(test, 1), (std::vector<uint32_t>{0}));
}

}  // namespace
}  // namespace hemiola
