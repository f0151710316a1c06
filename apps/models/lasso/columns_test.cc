#include "models/lasso/columns.h"

#include <gtest/gtest.h>

#include "models/lasso/examples_for_test.h"

namespace hemiola {
namespace {

TEST(FeatureColumns, Empty_sparse_and_dense_columns_have_the_same_values_as_the_rows) {
  std::vector<std::vector<float>> rows;
  const auto set = test::shaped_examples(37, 1200, [&](auto& x, Random& random) {
    for (int j = 0; j < 1200; ++j) x[j] = random.chance(j % 5 / 4.0) ? x[j] : 0;
    rows.push_back(x);
    return random.normal();
  });
  const FeatureColumns columns = test::columns_of(set);
  const std::vector<double> labels(set.label.begin(), set.label.end());
  for (uint32_t j = 0; j < 1200; ++j) {
    std::vector<double> twice(37);
    columns.add(j, 2, twice);
    double dot = 0;
    for (size_t e = 0; e < 37; ++e) {
      ASSERT_EQ(twice[e], 2 * (rows[e][j] - columns.centre(j)));
      dot += (rows[e][j] - columns.centre(j)) * labels[e];
    }
    ASSERT_NEAR(columns.dot(j, labels), dot, 1e-12);
  }
}

TEST(FeatureColumns, The_variance_is_0_for_a_constant_and_accurate_for_values_far_from_0) {
  float sign = 1;
  const auto columns = test::columns_of(test::shaped_examples(1000, 2, [&](auto& x, Random&) {
    x = {0.1F, 1e7F + (sign = -sign)};
    return 5 + 3 * sign;
  }));
  EXPECT_EQ(columns.variance[0], 0);
  EXPECT_DOUBLE_EQ(columns.mean[1], 1e7);
  EXPECT_DOUBLE_EQ(columns.variance[1], 1);
  EXPECT_DOUBLE_EQ(columns.label_covariance[1], 3);
}

}  // namespace
}  // namespace hemiola
