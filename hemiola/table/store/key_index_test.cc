#include "hemiola/table/store/key_index.h"

#include <gtest/gtest.h>

#include <map>

namespace hemiola::table {
namespace {

TEST(KeyIndex, Agrees_with_a_map_under_random_insertions_and_removals) {
  KeyIndex index;
  std::map<Key, uint32_t> expected;
  Random random(1);
  for (uint32_t i = 0; i < 20'000; ++i) {
    const Key key{random.below(300) - 2};  // includes 0 and the largest keys
    if (random.chance(0.5)) {
      EXPECT_EQ(index.find_or_insert(key, i), expected.try_emplace(key, i).first->second);
    } else {
      index.erase(key);
      expected.erase(key);
    }
    const Key other{random.below(300) - 2};
    ASSERT_EQ(index.find(other), expected.contains(other) ? expected[other] : KeyIndex::kAbsent);
    ASSERT_EQ(index.size(), expected.size());
  }
}

}  // namespace
}  // namespace hemiola::table
