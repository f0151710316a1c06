#include "models/linear/blocks.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

TEST(ExampleBlocks, Each_example_is_in_one_block_and_the_plan_has_their_sizes) {
  for (const size_t examples : {1, 7, 8, 9, 1000, 2049}) {
    for (const size_t wanted : {0, 1, 3, 5000}) {
      const ExampleBlocks blocks(examples, 8, wanted);
      const BlockPlan plan = blocks.plan();
      ASSERT_EQ(plan.blocks.size(), blocks.count());
      std::vector<int> times(examples);
      for (uint32_t b = 0; b < blocks.count(); ++b) {
        const std::vector<uint32_t> in_block = blocks.examples_in(blocks.runs_of(b));
        EXPECT_FALSE(in_block.empty());
        EXPECT_EQ(plan.blocks[b].examples, in_block.size());
        for (const uint32_t e : in_block) ++times.at(e);
      }
      EXPECT_EQ(times, std::vector<int>(examples, 1));
    }
  }
}

}  // namespace
}  // namespace hemiola
