#include "hemiola/table/store/push_counts.h"

#include <gtest/gtest.h>

namespace hemiola::table {
namespace {

TEST(PushCounts, Counts_are_exact_while_there_is_room) {
  PushCounts counts;
  for (uint32_t round = 1; round <= 3; ++round) {
    for (uint64_t key = 0; key < 1000; ++key) ASSERT_EQ(counts.add(mix(key), SIZE_MAX), round);
  }
  counts.forget(mix(5));
  EXPECT_EQ(counts.count(mix(5)), 0U);
  EXPECT_EQ(counts.count(mix(6)), 3U);
  EXPECT_EQ(counts.add(0, SIZE_MAX), 1U);
}

TEST(PushCounts, An_endless_stream_takes_bounded_memory_and_inflates_no_count) {
  constexpr size_t kCapacity = 256;
  PushCounts counts;
  for (uint64_t key = 1; key <= 100'000; ++key) {
    ASSERT_EQ(counts.add(mix(key), kCapacity), 1U);
    if (key > 10) {
      ASSERT_EQ(counts.add(mix(key - 10), kCapacity), 2U) << "a recent key is remembered";
    }
  }
  EXPECT_EQ(counts.bytes(), kCapacity * sizeof(uint64_t));
  EXPECT_EQ(counts.count(mix(1)), 0U);
}

}  // namespace
}  // namespace hemiola::table
