// python/tests/device_test.py has the cases with a driver.
#include "hemiola/agent/gpus.h"

#include <gtest/gtest.h>

namespace hemiola::fleet {
namespace {

TEST(Gpus, Nodes_take_the_allowed_ones_in_turn) {
  EXPECT_EQ(gpus_of_rank(1, 1, 4, ""), "1");
  EXPECT_EQ(gpus_of_rank(5, 1, 4, ""), "1");
  EXPECT_EQ(gpus_of_rank(1, 1, 2, "5,GPU-3f"), "GPU-3f");
  EXPECT_EQ(gpus_of_rank(2, 1, 2, "5,3,99"), "5");
  EXPECT_EQ(gpus_of_rank(1, 2, 4, "7,6,5,4"), "5,4");
  EXPECT_EQ(gpus_of_rank(1, 2, 3, ""), "0,1");
}

}  // namespace
}  // namespace hemiola::fleet
