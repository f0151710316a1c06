#include "hemiola/storage/key_runs.h"

#include <gtest/gtest.h>

#include "hemiola/core/table_spec.h"

namespace hemiola {
namespace {

using ShardKeys = std::vector<std::vector<uint32_t>>;

bool finds_all(const ShardKeys& shards, uint32_t rows) {
  KeyRuns runs;
  for (uint32_t s = 0; s < shards.size(); ++s) {
    for (uint32_t i = 0; i < shards[s].size(); ++i) EXPECT_TRUE(runs.add(shards[s][i], {s, i}));
  }
  if (!runs.finish(rows)) return false;
  for (uint32_t key = 0; key < rows; ++key) {
    const KeyRuns::Position position = runs.find(key);
    EXPECT_EQ(shards.at(position.shard).at(position.row), key);
  }
  return true;
}

ShardKeys on_three_nodes(const std::vector<RowPartitions>& ranges) {
  ShardKeys shards(3);
  for (const RowPartitions& range : ranges) {
    for (uint32_t p = 0; p < range.count; ++p) {
      for (uint32_t k = p; k < range.rows; k += range.count)
        shards[p % 3].push_back(range.first + k);
    }
  }
  return shards;
}

TEST(KeyRuns, Rows_that_were_saved_by_partition_need_no_index) {
  EXPECT_TRUE(finds_all(on_three_nodes({{"", 0, 5000, 1024}}), 5000));
  EXPECT_TRUE(finds_all(on_three_nodes({{"", 0, 100, 3}}), 100));
  EXPECT_TRUE(finds_all(on_three_nodes({{"", 0, 101, 8}, {"", 101, 70, 5}}), 171));
  EXPECT_TRUE(finds_all(on_three_nodes({{"", 0, 101, 8}, {"", 101, 70, 8}}), 171));
}

TEST(KeyRuns, Keys_that_repeat_or_are_out_of_range_are_not_accepted) {
  EXPECT_FALSE(finds_all({{0, 2, 4}, {4, 6}}, 7));
  EXPECT_FALSE(finds_all({{0, 2, 4}, {1, 4}}, 5));
  EXPECT_FALSE(finds_all({{0, 2, 4}, {3, 5}}, 5));
}

}  // namespace
}  // namespace hemiola
