#include "hemiola/storage/shard.h"

#include <gtest/gtest.h>

#include <cstring>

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
  }
  EXPECT_EQ(rows, 10U);
  EXPECT_EQ(sum, ShardContent::key_sum_of_all(10));
}

TEST(ShardContent, A_second_rotated_table_is_saved_with_its_own_name_and_rows) {
  TableOptions first, second;
  first.placement = second.placement = parse_placement("rotate");
  first.spec = {"first", 9, 2, 0, {}};
  second.spec = {"second", 5, 3, 0, {.a = 7}};
  std::vector<TableOptions> tables = in_partitions(first, {{"a", 0, 4, 2}, {"b", 4, 5, 2}});
  tables.push_back(in_partitions(second, {{"second", 0, 5, 2}}).at(0));
  const TableSet set({tables}, {NodeId{0}, 1, 1});
  EXPECT_EQ(ShardContent(set, TableId{0}).rows(), 9U);

  const ShardContent content(set, TableId{1});
  EXPECT_EQ(content.table(), "second");
  EXPECT_EQ(content.key_sum(), ShardContent::key_sum_of_all(5));
  std::vector<std::byte> bytes;
  content.as_part("part").feed([&](std::span<const std::byte> more) {
    bytes.insert(bytes.end(), more.begin(), more.end());
  });
  std::vector<float> values(5 * 3);
  std::memcpy(values.data(), &*(bytes.end() - 5 * 3 * sizeof(float)), 5 * 3 * sizeof(float));
  EXPECT_EQ(values, std::vector<float>(5 * 3, 7));
}

}  // namespace
}  // namespace hemiola
