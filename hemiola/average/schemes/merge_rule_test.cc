#include "hemiola/average/schemes/merging.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

// What a value becomes that two nodes have each changed by 1, when AdaGrad's sum has grown by
// `squares` on each. Each row has a value and that sum.
std::vector<float> merged(float squares, float joint_rate) {
  AverageOptions options;
  options.rule = parse_average("local");
  options.joint_rate = joint_rate;
  ReplicaSet replicas({{"weights", 1, 2, 1, {}}}, {NodeId{0}, 2, 1}, options);
  Crew crew(replicas);
  Merging strategy(crew);
  std::vector<float> mean = {1, squares};
  strategy.finish(mean, 2);
  return mean;
}

TEST(Merging, Changes_of_a_row_that_is_far_from_settled_add_up) {
  const std::vector<float> row = merged(1e-4F, 0.1F);
  EXPECT_NEAR(row[0], 2, 0.01);
  EXPECT_EQ(row[1], 2e-4F);
}

TEST(Merging, Of_a_row_that_has_settled_everywhere_the_mean_counts) {
  const std::vector<float> row = merged(1e8F, 0.1F);
  EXPECT_NEAR(row[0], 1, 0.02);
  EXPECT_EQ(row[1], 2e8F) << "one process would have seen all gradients";
}

TEST(Merging, Without_a_rate_changes_are_averaged) {
  EXPECT_EQ(merged(1e-4F, 0), (std::vector<float>{1, 1e-4F}));
}

}  // namespace
}  // namespace hemiola
