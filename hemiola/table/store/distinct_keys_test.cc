#include "hemiola/table/store/distinct_keys.h"

#include <gtest/gtest.h>

#include <set>

#include "hemiola/core/random.h"

namespace hemiola::table {
namespace {

TEST(DistinctKeys, Lists_each_key_once_in_order_even_when_an_input_is_repeated) {
  DistinctKeys distinct;
  Random choice(1);
  for (int round = 0; round < 200; ++round) {
    // A few lists, several of equal length, so that recent results are reused and replaced.
    const uint64_t list = choice.below(9);
    Random random(list);
    std::vector<Key> all(list / 3 * 50), expected;
    std::set<Key> seen;
    for (Key& key : all) {
      key = Key{random.below(40) << 58};
      if (seen.insert(key).second) expected.push_back(key);
    }
    distinct.find(all);
    ASSERT_TRUE(std::ranges::equal(distinct.keys(), expected));
    ASSERT_EQ(distinct.inverse_indices().size(), all.size());
    for (size_t i = 0; i < all.size(); ++i)
      ASSERT_EQ(expected[distinct.inverse_indices()[i]], all[i]);
  }
}

}  // namespace
}  // namespace hemiola::table
