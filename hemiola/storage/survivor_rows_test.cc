#include "hemiola/storage/survivor_rows.h"

#include <gtest/gtest.h>

#include "hemiola/cluster/progress_log.h"
#include "hemiola/storage/checkpoint_reader.h"
#include "hemiola/storage/model_for_test.h"

namespace hemiola {
namespace {

// Two survivors, one of which has the backups of a third node.
struct MergeSurvivorRows : testing::Test {
  MergeSurvivorRows() {
    for (uint32_t n = 0; n < 2; ++n) {
      SurvivorRows remains{{{}}, 1 + n};
      const std::vector<float> row = {1.0F + n, 10.0F + n};
      remains.tables[0].add(Key{0}, 5 - n, row);
      remains.tables[0].add(Key{2}, 5 + n, row);
      write_survivor_rows(files.emplace_back(folder.path("of-" + std::to_string(n))), remains);
    }
    manifest.tables = stored_tables(data);
    manifest.nodes = 3;
  }
  std::string run() { return merge_survivor_rows(folder.path(""), files, manifest, data); }

  const test::TempFolder folder;
  const JobData data{{{{"t", 3, 2, 1, {}}, {}, {}}}};
  std::vector<std::string> files;
  Manifest manifest;
};

TEST_F(MergeSurvivorRows, Each_row_is_the_freshest_that_anybody_holds_or_else_the_initial_one) {
  run();
  const CheckpointReader reader(*newest_good(folder.path(""), [](auto& why) { FAIL() << why; }));
  std::vector<float> rows(6, -1);
  for (uint32_t k = 0; k < 3; ++k) reader.row(TableId{0}, Key{k}, {&rows[2 * k], 2});
  EXPECT_EQ(rows, (std::vector<float>{1, 10, 0, 0, 2, 11}));
}

TEST_F(MergeSurvivorRows, There_is_no_checkpoint_if_rows_were_only_on_lost_nodes) {
  manifest.nodes = 4;
  EXPECT_THROW(run(), Error);
  EXPECT_TRUE(checkpoints_in(folder.path("")).empty());
}

TEST_F(MergeSurvivorRows, A_side_that_was_left_behind_does_not_hide_the_checkpoint_of_the_others) {
  manifest.progress_log->close(0, PassTotals{});
  run();
  manifest.progress_log = ProgressLog();
  EXPECT_THROW(run(), Error);
  EXPECT_EQ(checkpoints_in(folder.path("")).size(), 1U);
}

}  // namespace
}  // namespace hemiola
