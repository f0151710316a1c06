#include "hemiola/storage/shard.h"

#include <gtest/gtest.h>

#include "hemiola/storage/model_for_test.h"

namespace hemiola {
namespace {

TEST(ShardContent, The_nodes_together_have_each_row_once) {
  const std::vector<TestTable> tables = {{"t", std::vector<std::vector<float>>(10, {1}), {}}};
  uint32_t rows = 0;
  double sum = 0;
  for (uint32_t n = 0; n < 3; ++n) {
    const auto set = test_tables(tables, n, 3);
    const ShardContent content(*set, TableId{0});
    rows += content.rows();
    sum += content.key_sum();
    EXPECT_EQ(content.tensors().size(), 2U);  // there is no state
  }
  EXPECT_EQ(rows, 10U);
  EXPECT_EQ(sum, ShardContent::key_sum_of_all(10));
}

}  // namespace
}  // namespace hemiola
