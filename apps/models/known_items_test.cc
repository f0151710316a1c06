#include "models/known_items.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

using Items = std::vector<uint32_t>;

TEST(KnownItems, The_radix_sort_of_pairs_agrees_with_std_sort) {
  std::vector<UserItem> pairs;
  for (uint32_t i = 0; i < 999; ++i) pairs.push_back({i % 7 * 700'000'001U, i * i * i % 70'001});
  auto expected = pairs;
  std::sort(expected.begin(), expected.end());
  sort_pairs(pairs);
  EXPECT_EQ(pairs, expected);
}

TEST(KnownItems, Each_line_has_the_items_of_a_user_in_any_order_of_users) {
  const Items two = {3, 12'345'678}, one = {0};
  const KnownItems known(KnownItems::line(2, two) + KnownItems::line(0, one));
  EXPECT_EQ(known.of(2), two);
  EXPECT_EQ(known.of(0), one);
  EXPECT_EQ(known.of(1), Items());
  EXPECT_EQ(known.of(9), Items());
  EXPECT_TRUE(known.has_user(0) && !known.has_user(1) && known.has_user(2) && !known.has_user(3));
  EXPECT_TRUE(known.has_item(3) && !known.has_item(4));
  EXPECT_EQ(known.pairs(), 3U);
  EXPECT_EQ(known.user_count(3), 1U);
}

TEST(KnownItems, Lines_without_user_ids_as_in_older_models_are_read_in_order_of_users) {
  const KnownItems known("2 \n\n0 1 \n");
  EXPECT_EQ(known.of(0), Items{2});
  EXPECT_EQ(known.of(2), (Items{0, 1}));
  EXPECT_TRUE(known.has_user(0) && !known.has_user(1) && known.has_user(2));
}

TEST(KnownItems, Ids_outside_the_range_of_the_model_are_ignored) {
  const KnownItems known("18446744073709551615: 1\n0: 1 4000000000\n2: 0\n", 2, 3);
  EXPECT_EQ(known.users(), 1u);
  EXPECT_EQ(known.of(0), std::vector<uint32_t>{1});
  EXPECT_EQ(known.pairs(), 1u);
}

TEST(KnownItems, An_empty_text_means_that_known_items_are_not_available) {
  EXPECT_FALSE(KnownItems("").available());
  EXPECT_FALSE(KnownItems("").has_user(0));
}

}  // namespace
}  // namespace hemiola
