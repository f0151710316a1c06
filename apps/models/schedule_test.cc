#include "models/schedule.h"

#include <gtest/gtest.h>

#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

RateSchedule schedule(const char* decay, float warmup = 0, uint32_t epochs = 10) {
  RateSchedule s{.decay = parse_decay(decay), .warmup = warmup};
  s.set_epochs(epochs);
  return s;
}

TEST(Schedule, The_rate_falls_from_epoch_to_epoch_and_not_within_one) {
  EXPECT_EQ(schedule("1").at(7, 0.5), 1);
  EXPECT_FLOAT_EQ(schedule("0.5").at(3, 0.9), 0.125F);
  EXPECT_FLOAT_EQ(schedule("step(30, 0.1)").at(29, 1), 1);
  EXPECT_FLOAT_EQ(schedule("step(30, 0.1)").at(65, 0), 0.01F);
  EXPECT_EQ(schedule("cosine").at(0, 1), 1);
  EXPECT_FLOAT_EQ(schedule("cosine").at(5, 0.3), 0.5F);
  EXPECT_NEAR(schedule("cosine").at(9, 1), 0.0245, 1e-4);
}

TEST(Schedule, The_rate_rises_linearly_during_the_warm_up) {
  EXPECT_FLOAT_EQ(schedule("1", 0.5F).at(0, 0.1), 0.2F);
  EXPECT_FLOAT_EQ(schedule("1", 0.5F).at(0, 0.6), 1);
  EXPECT_FLOAT_EQ(schedule("0.5", 4).at(1, 0.5), 0.5F * 1.5F / 4);
  EXPECT_TRUE(schedule("1", 0.5F).has_warmup());
  EXPECT_FALSE(schedule("0.5").has_warmup());
}

TEST(Schedule, A_valid_decay_is_printed_as_it_was_written_and_an_invalid_one_is_rejected) {
  for (const char* text : {"1", "0.9", "cosine", "step(30, 0.1)"}) {
    EXPECT_EQ(parse_decay(text).name(), text);
  }
  for (const char* text : {"", "0", "1.5", "cosin", "step", "step()", "step(3)", "step(0, 0.1)",
                           "step(3, 2)", "step(3, 0.1", "0.9 "}) {
    EXPECT_THROW(parse_decay(text), Error) << text;
  }
}

TEST(Schedule, Cosine_decay_requires_a_known_number_of_epochs) {
  EXPECT_THROW(schedule("cosine", 0, 0), Error);
  EXPECT_NO_THROW(schedule("0.9", 0, 0));
}

}  // namespace
}  // namespace hemiola
