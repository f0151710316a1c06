#include "hemiola/average/replicas/replica.h"

#include <gtest/gtest.h>

#include <cmath>
#include <numeric>

#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

TableSpec spec(uint32_t rows, uint32_t length, uint32_t values, float start = 0) {
  return {.name = "t",
          .rows = rows,
          .row_length = length,
          .value_columns = values,
          .init = {.kind = Initialiser::Kind::constant, .a = start}};
}

TEST(ReplicaLayout, Values_are_packed_in_order_of_tables_and_keys) {
  const std::vector<TableSpec> tables{spec(3, 10, 4), spec(2, 5, 0)};
  const ReplicaLayout layout(tables);
  EXPECT_EQ(layout.values(), 3u * 4 + 2 * 5);
  EXPECT_FALSE(layout.plain());
  std::vector<float> replica(layout.floats());
  std::iota(replica.begin(), replica.end(), 0.0f);
  std::vector<float> packed(layout.values(), -1);
  layout.for_each_run(replica.data(), [&](const float* from, size_t at, size_t n) {
    for (size_t i = 0; i < n; ++i) packed.at(at + i) = from[i];
  });
  for (uint32_t k = 0; k < 3; ++k) {
    for (uint32_t c = 0; c < 4; ++c) {
      EXPECT_EQ(packed[k * 4 + c], replica[k * layout.stride(TableId{0}) + c]);
    }
  }
  for (uint32_t k = 0; k < 2; ++k) {
    for (uint32_t c = 0; c < 5; ++c) {
      const size_t row = layout.table_at(TableId{1}) + k * layout.stride(TableId{1});
      EXPECT_EQ(packed[12 + k * 5 + c], replica[row + c]);
    }
  }
}

TEST(ReplicaLayout, Rows_without_gaps_are_one_run) {
  const std::vector<TableSpec> tables{spec(8, 32, 0), spec(4, 16, 16)};
  ASSERT_EQ(row_stride(32), 32u);
  EXPECT_TRUE(ReplicaLayout(tables).plain());
}

TEST(Replica, The_changes_of_the_worker_are_added_to_concurrent_changes_of_the_values) {
  const std::vector<TableSpec> tables{spec(2, 6, 3, 1.5f)};
  const ReplicaLayout layout(tables);
  Replica replica(layout, true);
  float* row = replica.rows() + layout.stride(TableId{0});
  EXPECT_EQ(replica.values()[3], 1.5f);
  row[0] += 2;
  row[4] = 99;  // optimiser state: not averaged
  replica.values()[3] += 10;
  replica.collect_changes();
  EXPECT_EQ(replica.values()[3], 13.5f);
  EXPECT_EQ(row[0], 3.5f);
  replica.update_rows();
  EXPECT_EQ(row[0], 13.5f);
  EXPECT_EQ(row[4], 99.0f);
  replica.collect_changes();
  EXPECT_EQ(replica.values()[3], 13.5f) << "nothing is added twice";
}

TEST(Replica, Changes_can_be_scaled) {
  const std::vector<TableSpec> tables{spec(1, 2, 0)};
  const ReplicaLayout layout(tables);
  Replica replica(layout, true);
  replica.rows()[0] += 1;
  replica.collect_changes(3);
  EXPECT_EQ(replica.values()[0], 3.0f);
}

TEST(Replica, Values_share_the_memory_of_the_rows_only_if_the_layout_is_plain) {
  const std::vector<TableSpec> plain{spec(4, 16, 0)}, gaps{spec(4, 20, 10)};
  const ReplicaLayout layout(plain), other(gaps);
  Replica same(layout, false), packed(other, false);
  EXPECT_EQ(same.values().data(), same.rows());
  EXPECT_NE(packed.values().data(), packed.rows());
  packed.rows()[0] = 7;
  packed.collect_changes();
  EXPECT_EQ(packed.values()[0], 7.0f);
}

TEST(Replica, Changing_the_last_bit_of_any_value_changes_the_fingerprint) {
  for (const size_t n : {1u, 2u, 7u, 100u}) {
    std::vector<float> values(n, 0.5f);
    const uint64_t fingerprint = fingerprint_of(values);
    EXPECT_EQ(fingerprint_of(std::vector<float>(n, 0.5f)), fingerprint);
    EXPECT_NE(fingerprint_of(std::vector<float>(n + 1, 0.5f)), fingerprint);
    for (float& v : values) {
      const float before = v;
      v = std::nextafter(v, 1.0f);
      EXPECT_NE(fingerprint_of(values) >> 11, fingerprint >> 11)
          << "the top 53 bits must differ, because only they fit in a double";
      v = before;
    }
  }
}

TEST(ReplicaSet, A_model_without_parameters_is_rejected) {
  EXPECT_THROW(ReplicaSet(std::vector<TableSpec>{}, Place{}, {}), Error);
}

}  // namespace
}  // namespace hemiola
