#include "hemiola/agent/local_ranks.h"

#include <gtest/gtest.h>

#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola::fleet {
namespace {

TEST(LocalRanks, Agents_of_one_run_that_see_the_same_devices_get_different_ranks) {
  const test::TempFolder folder;
  const std::string file = folder.path("ranks");
  std::optional<LocalRanks> first(std::in_place, file, "run", Environment{});
  LocalRanks second(file, "run", {});
  EXPECT_EQ(first->of_slot(1), 1u);
  EXPECT_FALSE(first->are_shared());
  EXPECT_EQ(second.of_slot(0), 2u);
  EXPECT_TRUE(first->are_shared());
  EXPECT_EQ(first->of_slot(0), 0u);
  EXPECT_EQ(LocalRanks(file, "other run", {}).of_slot(0), 0u);
  EXPECT_EQ(LocalRanks(file, "run", {{"CUDA_VISIBLE_DEVICES", "1"}}).of_slot(0), 0u);
  EXPECT_EQ(first.emplace(file, "run", Environment{}).of_slot(0), 0u);
}

}  // namespace
}  // namespace hemiola::fleet
