#include "models/lasso/blocks.h"

#include <gtest/gtest.h>

#include <map>

#include "models/lasso/examples_for_test.h"

namespace hemiola {
namespace {

TEST(FeatureBlocks, Correlated_features_share_a_block_but_a_common_mean_is_not_a_correlation) {
  const auto columns = test::columns_of(test::shaped_examples(600, 3000, [](auto& x, Random&) {
    double label = 0;
    for (int j = 0; j < 10; ++j) {
      x[2999 - 50 * j] = (j % 2 ? 0.9F : -0.9F) * x[50 * j] + 0.436F * x[2999 - 50 * j];
      label += x[50 * j];
    }
    for (float& value : x) value += 10;
    return label;
  }));
  const auto blocks = feature_blocks(columns, 20);
  std::map<uint32_t, size_t> block_of;
  for (size_t b = 0; b < blocks.size(); ++b) {
    EXPECT_LE(blocks[b].size(), 21u);
    for (const Key j : blocks[b]) EXPECT_TRUE(block_of.emplace(j.value, b).second);
  }
  EXPECT_EQ(block_of.size(), 3000u);
  for (uint32_t j = 0; j < 10; ++j) EXPECT_EQ(block_of[50 * j], block_of[2999 - 50 * j]) << j;
}

}  // namespace
}  // namespace hemiola
