#include "models/item_choice.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <string>

namespace hemiola {
namespace {

uint32_t best(const std::vector<float>& probabilities) {
  return static_cast<uint32_t>(std::max_element(probabilities.begin(), probabilities.end()) -
                               probabilities.begin());
}

// Users 0 to 2 read the books 0 to 2, users 3 to 8 the books 3 to 5; user 0 has not read 2 yet.
const KnownItems kReaders(
    "0: 0 1\n1: 0 1 2\n2: 0 1 2\n3: 3 4 5\n4: 3 4 5\n5: 3 4 5\n6: 3 4 5\n7: 3 4 5\n8: 3 5\n");

TEST(ItemChoice, Items_of_similar_users_are_more_likely_than_popular_items) {
  const ItemChoice choice(kReaders, 7);
  const std::vector<uint32_t> read = kReaders.of(0);
  const auto probabilities = choice.log_probabilities(0, read);
  ASSERT_EQ(probabilities.size(), 7U);
  EXPECT_GT(probabilities[2], probabilities[3]);
  EXPECT_TRUE(std::isfinite(probabilities[6]));  // no user has chosen item 6
}

TEST(ItemChoice, For_a_user_without_items_the_most_popular_item_is_the_most_likely) {
  const auto probabilities = ItemChoice(kReaders, 6).log_probabilities(99, {});
  EXPECT_EQ(best(probabilities), 3U);
  EXPECT_GT(probabilities[3], probabilities[4]);
}

TEST(ItemChoice, A_user_does_not_vote_for_their_own_items) {
  const ItemChoice choice(KnownItems("0: 0 1\n1: 0 2\n"), 3);
  const std::vector<uint32_t> read = {0, 1};
  const auto probabilities = choice.log_probabilities(0, read);
  EXPECT_GT(probabilities[2], probabilities[1]);
}

TEST(ItemChoice, Similar_users_are_still_found_when_large_data_are_sampled) {
  std::string text;
  for (uint32_t user = 0; user < 120'000; ++user) {
    const uint32_t shelf = user % 5 * 10;
    text += std::to_string(user) + ":";
    for (uint32_t i = 0; i < 10; ++i) text += " " + std::to_string(shelf + i);
    text += "\n";
  }
  const std::vector<uint32_t> read = {20, 21, 22};
  const auto probabilities = ItemChoice(KnownItems(text), 50).log_probabilities(200'000, read);
  EXPECT_GT(probabilities[25], probabilities[15] + 1);
}

}  // namespace
}  // namespace hemiola
