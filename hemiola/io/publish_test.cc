#include "hemiola/unstable/io/publish.h"

#include <gtest/gtest.h>
#include <sys/stat.h>

#include "hemiola/io/file_size_limit_for_test.h"
#include "hemiola/io/files_for_test.h"

namespace hemiola {
namespace {

namespace fs = std::filesystem;

size_t files_in(const test::TempFolder& folder) {
  return static_cast<size_t>(std::distance(fs::directory_iterator(folder.path("")), {}));
}

TEST(PublishTest, A_file_appears_only_after_commit) {
  const test::TempFolder folder;
  const std::string path = folder.path("file");
  {
    Publisher file(path);
    file.write("one ", 4);
    file.write("two", 3);
    EXPECT_FALSE(fs::exists(path));
    file.commit();
  }
  EXPECT_EQ(test::read_all(path), "one two");
  EXPECT_EQ(files_in(folder), 1u);
}

TEST(PublishTest, Without_commit_the_old_file_stays_and_no_temporary_file_remains) {
  const test::TempFolder folder;
  const std::string path = folder.write("file", "old");
  {
    Publisher file(path), other(path);
    file.write("new", 3);
  }
  EXPECT_EQ(test::read_all(path), "old");
  EXPECT_EQ(files_in(folder), 1u);
}

TEST(PublishTest, A_symlink_is_replaced_and_its_target_is_unchanged) {
  const test::TempFolder folder;
  folder.write("old", "old");
  fs::create_symlink("old", folder.path("link"));
  Publisher file(folder.path("link"));
  file.write("text", 4);
  file.commit();
  EXPECT_EQ(folder.read("link"), "text");
  EXPECT_EQ(folder.read("old"), "old");
}

TEST(PublishTest, With_follow_links_the_symlink_stays_and_its_target_is_written) {
  const test::TempFolder folder;
  folder.write("old", "old");
  fs::create_symlink("old", folder.path("link"));
  fs::create_symlink("new", folder.path("other"));
  for (const char* name : {"link", "other"}) {
    Publisher file(follow_links(folder.path(name)));
    file.write("text", 4);
    file.commit();
    EXPECT_TRUE(fs::is_symlink(folder.path(name)));
  }
  EXPECT_EQ(folder.read("old"), "text");
  EXPECT_EQ(folder.read("new"), "text");
}

TEST(PublishTest, A_pipe_or_device_is_refused) {
  const test::TempFolder folder;
  const std::string path = folder.path("pipe");
  ASSERT_EQ(mkfifo(path.c_str(), 0600), 0);
  fs::create_symlink("pipe", folder.path("link"));
  EXPECT_EQ(test::error_of([&] { Publisher file(path); }),
            "cannot write " + path + ": it is not a regular file");
  EXPECT_NE(test::error_of([&] { Publisher file(folder.path("link")); }), "no error");
}

TEST(PublishTest, The_error_for_a_missing_folder_names_the_path) {
  const test::TempFolder folder;
  const std::string path = folder.path("no/such/folder");
  EXPECT_EQ(test::error_of([&] { Publisher file(path); }),
            "cannot create " + path + ": No such file or directory");
}

TEST(PublishTest, A_failed_write_is_reported_and_leaves_no_file) {
  const test::TempFolder folder;
  const std::string path = folder.path("file");
  const std::string error = test::error_of([&] {
    const test::FileSizeLimit full_disk(1000);
    Publisher file(path);
    const std::string large_text(5000, 'x');
    file.write(large_text.data(), large_text.size());
    file.commit();
  });
  EXPECT_EQ(error, "cannot write " + path + ": File too large");
  EXPECT_EQ(files_in(folder), 0u);
}

}  // namespace
}  // namespace hemiola
