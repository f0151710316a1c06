#include "cli/flag_values.h"

#include <gtest/gtest.h>

#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

TEST(Flags, Durations_have_units) {
  EXPECT_EQ(parse_duration("50us", "--latency").ns, 50'000);
  EXPECT_EQ(parse_duration("1.5ms", "--latency").ns, 1'500'000);
  EXPECT_EQ(parse_duration("2s", "--latency").ns, 2'000'000'000);
  EXPECT_THROW(parse_duration("50", "--latency"), Error);
  EXPECT_THROW(parse_duration("-1s", "--latency"), Error);
  EXPECT_THROW(parse_duration("nans", "--latency"), Error);
}

TEST(Flags, Huge_durations_are_capped_instead_of_overflowing) {
  EXPECT_EQ(parse_duration("1e12s", "--stall"), seconds(1e9));
}

TEST(Flags, Bandwidth_is_in_bits_or_bytes) {
  EXPECT_DOUBLE_EQ(parse_bandwidth("10Gbit", "--bandwidth"), 1.25e9);
  EXPECT_DOUBLE_EQ(parse_bandwidth("100MB", "--bandwidth"), 1e8);
  EXPECT_THROW(parse_bandwidth("0Gbit", "--bandwidth"), Error);
  try {
    parse_bandwidth("fast", "--bandwidth");
    FAIL();
  } catch (const Error& e) {
    EXPECT_STREQ(e.what(),
                 "`fast` is not a valid value for --bandwidth; expected a value such as 10Gbit");
  }
}

TEST(Flags, Throw_takes_a_node_and_a_step_and_slow_node_takes_a_node_and_a_factor) {
  EXPECT_EQ(parse_throw("2:100", "--throw"), (std::pair<uint32_t, uint64_t>{2, 100}));
  for (const char* wrong : {"", "2", "2:", ":7", "2:0", "2:1x", "x:1"}) {
    EXPECT_THROW(parse_throw(wrong, "--throw"), Error) << wrong;
  }
  EXPECT_EQ(parse_slow_node("3:6x", "--slow-node"), (std::pair<uint32_t, double>{3, 6.0}));
  EXPECT_EQ(parse_slow_node("0:1.5", "--slow-node").second, 1.5);
  EXPECT_THROW(parse_slow_node("3", "--slow-node"), Error);
  EXPECT_THROW(parse_slow_node("x:2", "--slow-node"), Error);
  EXPECT_THROW(parse_slow_node("3:0x", "--slow-node"), Error);
}

}  // namespace
}  // namespace hemiola
