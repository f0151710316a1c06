#include "hemiola/storage/checkpoint_options.h"

#include <gtest/gtest.h>

#include "hemiola/io/files_for_test.h"
#include "hemiola/storage/model_for_test.h"

namespace hemiola {
namespace {

TEST(CheckpointEvery, Intervals_in_epochs_and_in_time_are_parsed) {
  EXPECT_TRUE(parse_every("none").never());
  EXPECT_TRUE(parse_every("0").never());
  EXPECT_EQ(parse_every("1 epoch"), (CheckpointEvery{1, 0}));
  EXPECT_EQ(parse_every("3 epochs"), (CheckpointEvery{3, 0}));
  EXPECT_EQ(parse_every("5"), (CheckpointEvery{5, 0}));
  EXPECT_EQ(parse_every("30 s"), (CheckpointEvery{0, 30}));
  EXPECT_EQ(parse_every("0.5s"), (CheckpointEvery{0, 0.5}));
  EXPECT_EQ(parse_every("10 min"), (CheckpointEvery{0, 600}));
  EXPECT_EQ(parse_every("2 h"), (CheckpointEvery{0, 7200}));
  for (const char* text : {"none", "1 epoch", "3 epochs", "0.5 s", "10 min", "2 h"}) {
    EXPECT_EQ(parse_every(text).name(), text);
  }
}

TEST(CheckpointEvery, An_invalid_interval_is_rejected_with_a_valid_example) {
  for (const char* text : {"", "often", "-1 epoch", "1.5 epochs", "30 sec", "1e30", "nan"}) {
    const std::string message = test::error_of([&] { parse_every(text); });
    EXPECT_TRUE(message.starts_with("checkpoint.every = \"")) << message;
    EXPECT_NE(message.find("\"30 s\""), std::string::npos) << message;
  }
}

}  // namespace
}  // namespace hemiola
