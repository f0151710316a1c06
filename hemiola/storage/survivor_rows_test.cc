#include "hemiola/storage/survivor_rows.h"

#include <gtest/gtest.h>

#include "hemiola/cluster/work/progress_log.h"
#include "hemiola/storage/checkpoint_reader.h"
#include "hemiola/storage/model_for_test.h"

namespace hemiola {
namespace {

// Two survivors have copies of both partitions of a dense table, and each has the newer copy of
// one.
struct MergeSurvivorRows : testing::Test {
  MergeSurvivorRows() {
    write(2);
    manifest.tables = stored_tables(data);
  }
  void write(uint32_t partitions) {
    files.clear();
    for (uint32_t n = 0; n < 2; ++n) {
      std::vector<float> rows = {1.0F + n, 10.0F + n, 3.0F + n, 30.0F + n};
      const auto view = [&](uint32_t number) {
        return PartitionView{number, 2 - number, 2, {rows.data()}, {}, 2, number, 2};
      };
      SurvivorTable table{partitions, {{0, 5 - n, view(0)}, {1, 5 + n, view(1)}}};
      table.detach();
      rows.assign(4, -1);
      write_survivor_rows(files.emplace_back(folder.path("of-" + std::to_string(n))), {&table, 1},
                          false);
    }
  }
  std::string run() { return merge_survivor_rows(folder.path(""), files, manifest, {}, data); }

  const test::TempFolder folder;
  JobData data{{{{"t", 3, 2, 1, {}}, {}, {}}}};
  std::vector<std::string> files;
  Manifest manifest;
};

TEST_F(MergeSurvivorRows, The_newest_copy_of_each_partition_is_used) {
  run();
  const CheckpointReader reader(*newest_good(folder.path(""), [](auto& why) { FAIL() << why; }));
  std::vector<float> rows(6, -1);
  for (uint32_t k = 0; k < 3; ++k) reader.row(TableId{0}, Key{k}, {&rows[2 * k], 2});
  EXPECT_EQ(rows, (std::vector<float>{1, 10, 2, 11, 3, 30}));
}

TEST_F(MergeSurvivorRows, A_sparse_table_keeps_its_ids) {
  const TestTable items = example_sparse_table(100);
  for (uint32_t n = 0; n < 2; ++n) {
    const auto set = test_tables({items}, n, 2);
    SurvivorTable table{set->partition_count(TableId{0}), set->partition_copies(TableId{0})};
    if (n == 0) table.detach();
    write_survivor_rows(files[n], {&table, 1}, false);
  }
  data = test_data({items});
  manifest.tables = stored_tables(data);
  const ModelReader merged(run());
  size_t rows = 0;
  merged.each_row(merged.table("items"), [&](uint64_t id, std::span<const float> values) {
    ++rows;
    EXPECT_EQ(id, items.ids.at(static_cast<size_t>(values[0])));
  });
  EXPECT_EQ(rows, 100U);
}

TEST_F(MergeSurvivorRows, There_is_no_checkpoint_if_rows_were_only_on_lost_nodes) {
  write(3);
  EXPECT_THROW(run(), Error);
  EXPECT_TRUE(checkpoints_in(folder.path("")).empty());
}

TEST_F(MergeSurvivorRows, A_merge_is_refused_if_the_folder_has_a_checkpoint_of_a_later_pass) {
  manifest.progress_log->close(0, PassTotals{});
  run();
  manifest.progress_log = ProgressLog();
  EXPECT_THROW(run(), Error);
  EXPECT_EQ(checkpoints_in(folder.path("")).size(), 1U);
}

}  // namespace
}  // namespace hemiola
