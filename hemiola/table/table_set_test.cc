#include "hemiola/table/table_set.h"

#include <gtest/gtest.h>

#include <set>

#include "hemiola/error.h"

namespace hemiola {
namespace {

TableOptions dense_options(uint32_t rows) { return {.spec = {"table", rows, 4}}; }

TEST(TableSet, Every_row_has_one_owner_and_a_node_stores_only_its_share_and_its_backups) {
  for (const bool rotated : {false, true}) {
    std::vector<TableOptions> tables = {dense_options(40'003)};
    if (rotated) {
      tables[0].placement = parse_placement("rotate");
      tables = in_partitions(tables[0], {{"users", 0, 30'000, 8}, {"items", 30'000, 10'003, 4}});
    }
    std::multiset<uint64_t> keys;
    for (uint32_t rank = 0; rank < 4; ++rank) {
      const TableSet set({.tables = tables, .copies = 2}, Place{NodeId{rank}, 4});
      for (const PartitionView& view : set.owned_partitions(TableId{0})) {
        for (uint32_t i = 0; i < view.rows; ++i) keys.insert(view.key(i).value);
      }
      EXPECT_NEAR(set.memory().owned_bytes, 160'000, 16'000);
      EXPECT_NEAR(set.memory().backup_bytes, 160'000, 16'000);
    }
    EXPECT_EQ(keys.size(), 40'003u);
    EXPECT_EQ(std::set(keys.begin(), keys.end()).size(), 40'003u);
    EXPECT_EQ(*keys.rbegin(), 40'002u);
  }
}

TEST(TableSet, A_rotated_partition_that_would_not_fit_into_a_row_is_refused) {
  const TableOptions table = dense_options(1'280'000'000);
  EXPECT_THROW(in_partitions(table, {{"all", 0, 1'280'000'000, 2}}), Error);
  EXPECT_NO_THROW(in_partitions(table, {{"all", 0, 1'280'000'000, 3}}));
}

TEST(TableSet, Impossible_options_are_refused) {
  std::vector<TableOptions> wrong(4, dense_options(10));
  wrong[0].spec.row_length = 0;
  wrong[1].staleness.strict = true;
  wrong[1].placement = parse_placement("intent");
  wrong[2].spec.rows = 0;
  wrong[2].placement = parse_placement("rotate");
  wrong[3].spec.optimizer = adam(0.1F);  // its rows have no room for the state
  for (const TableOptions& options : wrong) EXPECT_THROW(TableSet({{options}}, Place{}), Error);
  EXPECT_THROW(TableSet({.tables = {dense_options(10)}, .copies = 3}, Place{}), Error);
}

}  // namespace
}  // namespace hemiola
