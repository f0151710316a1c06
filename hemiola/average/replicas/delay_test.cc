#include "hemiola/average/replicas/delay.h"

#include <gtest/gtest.h>

#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

TEST(DelayRule, The_weight_of_a_delayed_step_follows_the_fixed_adaptive_or_drop_rule) {
  const DelayRule fixed = parse_delay("fixed"), adaptive = parse_delay("adaptive");
  for (const uint32_t delay : {0u, 1u, 7u, 1000u}) EXPECT_EQ(fixed.weight(delay, 2), 1);
  EXPECT_EQ(adaptive.weight(0, 2), 1);
  EXPECT_EQ(adaptive.weight(2, 2), 1);
  EXPECT_EQ(adaptive.weight(8, 2), 0.25f);
  EXPECT_EQ(adaptive.weight(8, 0), 0.125f);
  const DelayRule drop = parse_delay("drop(5)");
  EXPECT_EQ(drop.weight(5, 2), 1);
  EXPECT_EQ(drop.weight(6, 2), 0);
}

TEST(DelayRule, Valid_rules_are_parsed_and_invalid_ones_are_rejected) {
  for (const char* text : {"fixed", "adaptive", "drop(12)"}) {
    EXPECT_EQ(parse_delay(text).name(), text);
  }
  for (const char* text :
       {"", "Fixed", "drop", "drop()", "drop(0)", "drop(-1)", "drop(3", "drop(x)"})
    EXPECT_THROW(parse_delay(text), Error) << text;
}

TEST(DelayHistogram, Quantiles_are_at_most_an_eighth_too_large) {
  DelayHistogram all;
  EXPECT_EQ(all.quantile(0.5), 0u);
  for (uint32_t d = 0; d < 1000; ++d) all.add(d);
  EXPECT_EQ(all.count(), 1000u);
  EXPECT_DOUBLE_EQ(all.mean(), 499.5);
  EXPECT_EQ(all.quantile(0.01), 9u);
  for (const double share : {0.1, 0.5, 0.9, 0.99, 1.0}) {
    const double exact = share * 1000 - 1, found = static_cast<double>(all.quantile(share));
    EXPECT_GE(found, exact);
    EXPECT_LE(found, exact * 1.126);
  }
  DelayHistogram long_delays;
  for (const uint32_t d : {16u, 17u, 100'000u, UINT32_MAX}) long_delays.add(d);
  EXPECT_EQ(long_delays.quantile(0.25), 17u);
  EXPECT_GE(long_delays.quantile(0.75), 100'000u);
}

TEST(DelayHistogram, Unpacking_the_sum_of_packed_histograms_gives_the_combined_histogram) {
  DelayHistogram a, b, both;
  for (uint32_t d = 0; d < 300; ++d) {
    (d % 3 ? a : b).add(d * 7);
    both.add(d * 7);
  }
  auto sum = a.pack();
  const auto other = b.pack();
  for (size_t i = 0; i < sum.size(); ++i) sum[i] += other[i];
  EXPECT_EQ(DelayHistogram::unpack(sum).pack(), both.pack());
}

}  // namespace
}  // namespace hemiola
