#include "hemiola/storage/stored_rows.h"

#include <gtest/gtest.h>

#include "hemiola/io/files_for_test.h"
#include "hemiola/storage/model_for_test.h"

namespace hemiola {
namespace {

TEST(StoredRows, The_optimiser_state_follows_the_values_of_its_row) {
  const test::TempFolder folder;
  hemiola::save_model(folder.path("model"), {},
                      {{"t", {{0, 9}, {1, 9}, {2, 9}, {3, 9}, {4, 9}}, {}, 2}}, 3);
  const ModelReader model(folder.path("model"));
  const StoredRows rows(model.folder(), model.table("t"));
  for (uint32_t key = 0; key < 5; ++key) {
    std::vector<float> row(4);
    rows.copy(key, row);
    const auto k = static_cast<float>(key);
    EXPECT_EQ(row, (std::vector<float>{k, 9, -k, -k}));
  }
}

// Returns the error from reading a sparse table whose shards have the given ids. Each shard claims
// that all its rows are in `partition`, and overstates their number by `extra_rows`.
std::string refusal_of_sparse_shards(const std::vector<std::vector<uint64_t>>& shards,
                                     uint32_t partition, uint32_t extra_rows = 0) {
  const test::TempFolder folder;
  StoredTable stored{.name = "t", .columns = 1};
  for (const auto& ids : shards) {
    const std::string name = shard_name("t", static_cast<uint32_t>(stored.shards.size()));
    std::vector<uint32_t> counts(table::kMaxPartitions);
    counts[partition] = static_cast<uint32_t>(ids.size()) + extra_rows;
    SafetensorsWriter file(folder.path(name), {{"keys", DType::u64, {ids.size()}},
                                               {"values", DType::f32, {ids.size(), 1}},
                                               {"partition_rows", DType::u32, {counts.size()}}});
    file.write(std::as_bytes(std::span(ids)));
    file.write(std::vector<float>(ids.size()));
    file.write(counts);
    file.commit();
    stored.shards.push_back({{name}, static_cast<uint32_t>(ids.size())});
  }
  float value = 0;
  return test::error_of([&] { StoredRows(folder.path(""), stored).each({&value, 1}, [](Key) {}); });
}

TEST(StoredRows, Forged_shards_of_a_sparse_table_are_refused) {
  const uint32_t partition = table::partition_of_hash(table::hash_of(Key{7}));
  EXPECT_EQ(refusal_of_sparse_shards({{7}, {}}, partition), "no error");
  EXPECT_NE(refusal_of_sparse_shards({{7, 7}}, partition), "no error");
  EXPECT_NE(refusal_of_sparse_shards({{7}, {7}}, partition), "no error");
  EXPECT_NE(refusal_of_sparse_shards({{7}}, partition ^ 1), "no error");
  EXPECT_NE(refusal_of_sparse_shards({{7}}, partition, 1000), "no error");
}

}  // namespace
}  // namespace hemiola
