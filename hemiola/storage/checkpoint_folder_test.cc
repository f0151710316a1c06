#include "hemiola/unstable/storage/checkpoint_folder.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "hemiola/io/files_for_test.h"
#include "hemiola/storage/checkpoint_for_test.h"

namespace hemiola {
namespace {

using test::TempFolder;

TEST(CheckpointFolder, Checkpoints_are_listed_by_number_and_other_folders_are_ignored) {
  const TempFolder folder;
  for (const char* name :
       {"ckpt-000002", "ckpt-000010", "ckpt-x", "ckpt-", "ckpt-0", "ckpt-500", "model"}) {
    std::filesystem::create_directory(folder.path(name));
  }
  const auto places = checkpoints_in(folder.path(""));
  ASSERT_EQ(places.size(), 2U);
  EXPECT_EQ(places[0].sequence, 2U);
  EXPECT_EQ(places[1].sequence, 10U);
  EXPECT_EQ(next_sequence(folder.path("")), 11U);
  EXPECT_EQ(next_sequence(folder.path("none")), 1U);
  EXPECT_EQ(checkpoint_name(11), "ckpt-000011");
}

TEST(CheckpointFolder, A_path_may_name_a_run_its_checkpoint_folder_or_one_checkpoint) {
  const TempFolder folder;
  CheckpointedJob job(folder.path("run/checkpoints"), 1);
  job.epoch();
  job.epoch();
  EXPECT_EQ(resolve_checkpoints(folder.path("run")).size(), 2U);
  EXPECT_EQ(resolve_checkpoints(folder.path("run/checkpoints/")).size(), 2U);
  const auto one = resolve_checkpoints(folder.path("run/checkpoints/ckpt-000001"));
  ASSERT_EQ(one.size(), 1U);
  EXPECT_EQ(newest_good(one, [](const auto&) {})->manifest.epoch(), 1U);
  std::filesystem::create_directory(folder.path("other"));
  EXPECT_EQ(test::error_of([&] { resolve_checkpoints(folder.path("other")); }),
            "there is no checkpoint in " + folder.path("other") +
                ": neither it nor its folder `checkpoints` contains a folder named ckpt-N");
  EXPECT_EQ(test::error_of([&] { resolve_checkpoints(folder.path("none")); }),
            "there is no folder " + folder.path("none"));
}

TEST(CheckpointFolder, Removing_a_checkpoint_keeps_files_that_do_not_belong_to_it) {
  const TempFolder folder;
  CheckpointedJob job(folder.path("c"), 2);
  job.epoch();
  folder.write("c/ckpt-000001/notes.txt", "mine");
  remove_checkpoint(folder.path("c/ckpt-000001"), disk());
  EXPECT_EQ(names_in(folder.path("c/ckpt-000001")), std::vector<std::string>{"notes.txt"});
}

TEST(CheckpointFolder, Checkpoints_without_a_manifest_are_removed_and_do_not_count_as_kept) {
  const TempFolder folder;
  for (const char* name : {"1", "2", "3", "4"}) {
    std::filesystem::create_directory(folder.path("ckpt-00000" + std::string(name)));
  }
  for (const char* complete : {"1", "2", "4"}) {
    folder.write("ckpt-00000" + std::string(complete) + "/manifest.json", "{}");
  }
  remove_old(folder.path(""), 4, 2, disk());
  EXPECT_EQ(names_in(folder.path("")), (std::vector<std::string>{"ckpt-000002", "ckpt-000004"}));
}

TEST(CheckpointFolder, A_checkpoint_known_to_be_damaged_is_not_kept_in_place_of_a_good_one) {
  const TempFolder folder;
  for (const std::string name : {"1", "2", "3", "4"}) {
    std::filesystem::create_directory(folder.path("ckpt-00000" + name));
    folder.write("ckpt-00000" + name + "/manifest.json", "{}");
  }
  remove_old(folder.path(""), 4, 2, disk(), {3, 4});
  EXPECT_EQ(names_in(folder.path("")), (std::vector<std::string>{"ckpt-000002", "ckpt-000004"}));
}

TEST(CheckpointFolder, Folders_are_created_together_with_their_parents) {
  const TempFolder folder;
  make_folders(folder.path("a/b/c"), disk());
  EXPECT_TRUE(std::filesystem::is_directory(folder.path("a/b/c")));
  make_folders(folder.path("a/b/c"), disk());
  folder.write("file", "");
  EXPECT_NE(test::error_of([&] {
              make_folders(folder.path("file/x"), disk());
            }).find("cannot make the folder"),
            std::string::npos);
}

}  // namespace
}  // namespace hemiola
