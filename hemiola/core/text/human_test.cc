#include "hemiola/unstable/core/text/human.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

TEST(Human, Counts_sizes_and_durations_are_abbreviated) {
  EXPECT_EQ(human_count(999), "999");
  EXPECT_EQ(human_count(12'345), "12.3 k");
  EXPECT_EQ(human_count(12'345'678), "12.3 M");
  EXPECT_EQ(human_bytes(999), "999 B");
  EXPECT_EQ(human_bytes(12'345'678), "12.3 MB");
  EXPECT_EQ(human_seconds(0.0421), "42 ms");
  EXPECT_EQ(human_seconds(3.21), "3.21 s");
  EXPECT_EQ(human_seconds(250), "4 min 10 s");
  EXPECT_EQ(human_seconds(9000), "2 h 30 min");
}

TEST(Human, A_count_that_rounds_up_to_a_thousand_takes_the_next_unit) {
  EXPECT_EQ(human_count(999'400), "999 k");
  EXPECT_EQ(human_count(999'500), "1 M");
  EXPECT_EQ(human_bytes(999'600'000), "1 GB");
  EXPECT_EQ(human_bytes(2'500'000'000'000), "2.5 TB");
}

}  // namespace
}  // namespace hemiola
