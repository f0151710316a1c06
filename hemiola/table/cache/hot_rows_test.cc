#include "hemiola/table/cache/hot_rows.h"

#include <gtest/gtest.h>

#include "hemiola/table/options/placement.h"

namespace hemiola::table {
namespace {

// Each clock uses the five keys from `first` on, and 95 keys that are never used again.
void count_clocks(HotRows& rows, uint64_t first, int clocks, Random& random) {
  for (int clock = 0; clock < clocks; ++clock) {
    std::vector<Key> keys;
    for (uint64_t i = 0; i < 100; ++i) keys.push_back(Key{i < 5 ? first + i : random()});
    rows.count(keys);
    rows.tick();
    rows.reselect();
  }
}

TEST(HotRows, Finds_the_frequent_rows_among_many_rare_ones_and_follows_a_change) {
  for (const uint32_t wanted : {Placement::kByThreshold, 5U}) {
    HotRows rows(wanted, 1000);
    Random random(1);
    count_clocks(rows, 0, 100, random);
    for (uint64_t key = 0; key < 5; ++key) EXPECT_TRUE(rows.is_hot(Key{key}));
    count_clocks(rows, 10, 12'000, random);
    for (uint64_t key = 0; key < 5; ++key) {
      EXPECT_FALSE(rows.is_hot(Key{key}));
      EXPECT_TRUE(rows.is_hot(Key{10 + key}));
    }
  }
}

TEST(HotRows, Never_chooses_more_than_the_cache_allows) {
  HotRows rows(5, 2);
  Random random(1);
  count_clocks(rows, 0, 100, random);
  int hot = 0;
  for (uint64_t key = 0; key < 5; ++key) hot += rows.is_hot(Key{key});
  EXPECT_EQ(hot, 2);
}

}  // namespace
}  // namespace hemiola::table
