#include "hemiola/storage/checkpoint_rows.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "hemiola/storage/checkpoint_for_test.h"

namespace hemiola {
namespace {

using test::TempFolder;

// A run that has written three checkpoints and kept two.
class CheckpointRowsTest : public testing::Test {
 protected:
  CheckpointRowsTest() : job_(folder_.path("c"), 2) {
    for (int e = 0; e < 3; ++e) job_.epoch();
  }

  CheckpointRows rows(std::vector<uint32_t> begun, const std::string& resumed = "") {
    return {folder_.path("c"), std::move(begun), resumed, CheckpointedJob::data(),
            [this](Level, const std::string& line) { logged_.push_back(line); }};
  }
  static float first_value(CheckpointRows& rows, uint32_t key) {
    std::vector<float> row(5);
    EXPECT_TRUE(rows.fill(TableId{0}, Key{key}, row));
    return row[0];
  }
  void damage(const std::string& file) {
    std::string bytes = folder_.read(file);
    bytes.back() = static_cast<char>(bytes.back() ^ 1);
    folder_.write(file, bytes);
  }

  TempFolder folder_;
  CheckpointedJob job_;
  std::vector<std::string> logged_;
};

TEST_F(CheckpointRowsTest, Rows_come_from_the_newest_checkpoint_that_any_node_knows) {
  CheckpointRows original_node = rows(job_.checkpoints[0]->begun());
  EXPECT_EQ(original_node.newest(), 3U);
  CheckpointRows joined_node = rows({});
  EXPECT_EQ(joined_node.newest(), 0U);
  EXPECT_EQ(joined_node.open(3),
            "the checkpoint of epoch 3 (" + folder_.path("c/ckpt-000003") + ")");
  EXPECT_EQ(first_value(joined_node, 7), CheckpointedJob::value(7, 3));
  joined_node.close();
  EXPECT_TRUE(logged_.empty());
}

TEST_F(CheckpointRowsTest, A_checkpoint_that_is_still_being_written_is_ignored) {
  std::filesystem::remove(folder_.path("c/ckpt-000003/manifest.json"));
  EXPECT_EQ(rows({1, 2, 3}).newest(), 2U);
}

TEST_F(CheckpointRowsTest, A_damaged_checkpoint_is_reported_and_the_previous_one_is_used) {
  damage("c/ckpt-000003/words.1.safetensors");
  CheckpointRows source = rows({1, 2, 3});
  EXPECT_EQ(source.open(source.newest()),
            "the checkpoint of epoch 2 (" + folder_.path("c/ckpt-000002") + ")");
  EXPECT_EQ(first_value(source, 4), CheckpointedJob::value(4, 2));
  ASSERT_EQ(logged_.size(), 1U);
  EXPECT_NE(logged_[0].find("words.1.safetensors is damaged"), std::string::npos) << logged_[0];
}

TEST_F(CheckpointRowsTest, Checkpoints_of_another_run_in_the_same_folder_are_not_used) {
  CheckpointedJob other(folder_.path("c"), 2);
  EXPECT_EQ(rows(other.checkpoints[0]->begun()).newest(), 0U);
  EXPECT_EQ(rows({}).open(0), "");
  other.elapsed = 0.25;
  other.epoch();
  damage("c/ckpt-000004/words.0.safetensors");
  CheckpointRows source = rows(other.checkpoints[0]->begun());
  EXPECT_EQ(source.newest(), 4U);
  EXPECT_EQ(source.open(4), "");
}

TEST_F(CheckpointRowsTest,
       Checkpoints_of_another_run_are_not_used_although_they_have_fewer_passes) {
  CheckpointedJob other(folder_.path("c"), 2);
  while (other.progress_log.pass() < 20) other.progress_log.close({}, 0);
  other.elapsed = 0.25;
  other.epoch();
  damage("c/ckpt-000004/words.0.safetensors");
  EXPECT_EQ(rows({4}).open(4), "");
}

TEST_F(CheckpointRowsTest, The_resumed_checkpoint_is_used_until_the_run_has_written_its_own) {
  CheckpointRows source = rows({}, folder_.path("c/ckpt-000002"));
  EXPECT_EQ(source.newest(), 0U);
  EXPECT_EQ(source.open(0), "the checkpoint of epoch 2 (" + folder_.path("c/ckpt-000002") + ")");
  EXPECT_EQ(first_value(source, 1), CheckpointedJob::value(1, 2));
}

TEST_F(CheckpointRowsTest, A_node_without_the_folder_does_not_use_an_outdated_resumed_checkpoint) {
  const std::string resumed = folder_.path("c/ckpt-000002");
  for (const bool accepts_outdated : {true, false}) {
    CheckpointRows source(
        folder_.path("elsewhere"), {}, resumed, CheckpointedJob::data(),
        [](Level, const std::string&) {}, accepts_outdated);
    EXPECT_EQ(source.open(3).empty(), !accepts_outdated);
    EXPECT_FALSE(source.open(0).empty());
  }
  CheckpointRows with_folder(
      folder_.path("c"), {}, "", CheckpointedJob::data(), [](Level, const std::string&) {}, false);
  EXPECT_FALSE(with_folder.open(3).empty());
}

TEST(CheckpointRows, The_last_complete_checkpoint_is_found_after_many_that_have_failed) {
  const TempFolder folder;
  test::DiskWithOwnRename store;
  CheckpointedJob job(folder.path("c"), 1, store);
  job.epoch();
  store.replacement = [](const std::string&, const std::string&) { return ENOSPC; };
  for (int epoch = 0; epoch < 5; ++epoch) job.epoch();
  CheckpointRows rows(folder.path("c"), job.checkpoints[0]->begun(), "", CheckpointedJob::data(),
                      [](Level, const std::string&) {});
  EXPECT_EQ(rows.newest(), 1U);
}

}  // namespace
}  // namespace hemiola
