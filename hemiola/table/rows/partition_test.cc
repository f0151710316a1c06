#include "hemiola/table/rows/partition.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

namespace hemiola {
namespace {

constexpr uint32_t kRows = 1'000'000, kStride = 16;

std::vector<uint32_t> rows_by_node(const Partition& partition) {
  std::vector<uint32_t> rows(partition.nodes());
  for (uint32_t k = 0; k < partition.rows(); ++k) ++rows[partition.owner(Key{k}).value];
  return rows;
}

TEST(Partition, The_first_rows_are_assigned_one_by_one_and_all_nodes_get_as_many) {
  for (const uint32_t nodes : {1U, 2U, 3U, 4U, 64U}) {
    const Partition partition(kRows, nodes, kStride);
    for (uint32_t k = 0; k < 1000; ++k) EXPECT_EQ(partition.owner(Key{k}).value, k % nodes);
    const auto rows = rows_by_node(partition);
    EXPECT_LT(*std::max_element(rows.begin(), rows.end()), kRows / nodes * 1.08);
    uint32_t seen = 0;
    partition.each_of(NodeId{nodes - 1}, [&](Key key) {
      ++seen;
      EXPECT_EQ(partition.owner(key), NodeId{nodes - 1});
    });
    EXPECT_EQ(seen, rows.back());
  }
}

TEST(Partition, Later_rows_that_share_a_page_have_one_owner) {
  const Partition partition(kRows, 4, kStride);
  for (uint32_t k = 200'000 / 64 * 64; k < kRows; k += 64) {
    EXPECT_EQ(partition.owner(Key{k}), partition.owner(Key{std::min(k + 63, kRows - 1)}));
  }
}

// How many rows change hands, and the largest share of a node, relative to equal shares.
struct Change {
  uint32_t moved = 0;
  double largest = 0;
};

Change change(const std::vector<uint32_t>& before, const std::vector<uint32_t>& after) {
  const Partition then(kRows, static_cast<uint32_t>(before.size()), kStride, {before, 4});
  const Partition now(kRows, static_cast<uint32_t>(after.size()), kStride, {after, 4});
  Change change;
  for (uint32_t k = 0; k < kRows; ++k) {
    change.moved += before[then.owner(Key{k}).value] != after[now.owner(Key{k}).value];
  }
  const auto rows = rows_by_node(now);
  change.largest = *std::max_element(rows.begin(), rows.end()) * 1.0 / kRows * now.nodes();
  return change;
}

TEST(Partition, Only_the_rows_of_nodes_that_come_or_go_change_hands) {
  EXPECT_EQ(change({0, 1, 2, 3}, {0, 1, 2, 3}).moved, 0U);
  EXPECT_EQ(change({0, 1, 2, 3}, {3, 1, 0, 2}).moved, 0U) << "ranks do not matter";
  const Change crash = change({0, 1, 2, 3}, {0, 2, 3});
  EXPECT_NEAR(crash.moved, kRows / 4, kRows / 400);
  EXPECT_LT(crash.largest, 1.1);
  const Change back = change({0, 2, 3}, {0, 2, 3, 1});
  EXPECT_EQ(back.moved, crash.moved);
  const Change more = change({0, 1, 2, 3}, {0, 1, 2, 3, 4});
  EXPECT_NEAR(more.moved, kRows / 5, kRows / 20);
  EXPECT_LT(more.largest, 1.2);
}

}  // namespace
}  // namespace hemiola
