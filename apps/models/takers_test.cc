#include "models/takers.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <string>

namespace hemiola {
namespace {

uint32_t best(const std::vector<float>& chances) {
  return static_cast<uint32_t>(std::max_element(chances.begin(), chances.end()) - chances.begin());
}

// Users 0 to 2 read the books 0 to 2, users 3 to 8 the books 3 to 5; user 0 has not read 2 yet.
const KnownItems kReaders(
    "0: 0 1\n1: 0 1 2\n2: 0 1 2\n3: 3 4 5\n4: 3 4 5\n5: 3 4 5\n6: 3 4 5\n7: 3 4 5\n8: 3 5\n");

TEST(Takers, What_similar_people_took_is_likelier_than_what_most_people_took) {
  const Takers takers(kReaders, 7);
  const std::vector<uint32_t> read = kReaders.of(0);
  const auto chances = takers.log_chances(0, read);
  ASSERT_EQ(chances.size(), 7U);
  EXPECT_GT(chances[2], chances[3]);
  EXPECT_TRUE(std::isfinite(chances[6]));  // nobody took it
}

TEST(Takers, Who_took_nothing_gets_what_most_people_took) {
  const auto chances = Takers(kReaders, 6).log_chances(99, {});
  EXPECT_EQ(best(chances), 3U);
  EXPECT_GT(chances[3], chances[4]);
}

TEST(Takers, A_person_is_no_witness_for_himself) {
  const Takers takers(KnownItems("0: 0 1\n1: 0 2\n"), 3);
  const std::vector<uint32_t> read = {0, 1};
  const auto chances = takers.log_chances(0, read);
  EXPECT_GT(chances[2], chances[1]);
}

TEST(Takers, Of_many_people_a_sample_is_asked) {
  std::string text;
  for (uint32_t user = 0; user < 120'000; ++user) {
    const uint32_t backup_store = user % 5 * 10;
    text += std::to_string(user) + ":";
    for (uint32_t i = 0; i < 10; ++i) text += " " + std::to_string(backup_store + i);
    text += "\n";
  }
  const std::vector<uint32_t> read = {20, 21, 22};
  const auto chances = Takers(KnownItems(text), 50).log_chances(200'000, read);
  EXPECT_GT(chances[25], chances[15] + 1);
}

}  // namespace
}  // namespace hemiola
