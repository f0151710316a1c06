#include "hemiola/unstable/io/untrusted.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include "hemiola/io/files_for_test.h"

namespace hemiola {
namespace {

namespace fs = std::filesystem;

TEST(Untrusted, Only_regular_files_are_opened_and_read) {
  const test::TempFolder folder;
  fs::create_symlink(folder.write("file", "text"), folder.path("link"));
  fs::create_symlink("missing", folder.path("dangling"));
  ASSERT_EQ(mkfifo(folder.path("pipe").c_str(), 0600), 0);
  EXPECT_EQ(read_regular_file(folder.path("file")), "text");
  for (const char* name : {"link", "dangling", "pipe"}) {
    EXPECT_EQ(read_regular_file(folder.path(name)), "") << name;
    EXPECT_EQ(open_regular_file(folder.path(name), O_RDWR | O_CREAT), -1) << name;
    EXPECT_NE(test::error_of([&] { refuse_special_file(folder.path(name)); }), "no error") << name;
  }
  EXPECT_FALSE(folder.has("missing"));
}

TEST(Untrusted, A_link_is_found_at_any_depth) {
  const test::TempFolder folder;
  fs::create_directories(folder.path("a/b"));
  folder.write("a/b/file", "");
  EXPECT_NO_THROW(refuse_special_files_below(folder.path("a")));
  EXPECT_NO_THROW(refuse_special_files_below(folder.path("missing")));
  fs::create_symlink("..", folder.path("a/b/link"));
  EXPECT_NE(test::error_of([&] { refuse_special_files_below(folder.path("a")); }), "no error");
}

TEST(Untrusted, The_made_here_marker_survives_a_rename_but_not_a_copy) {
  const test::TempFolder folder;
  fs::create_directory(folder.path("draft"));
  EXPECT_FALSE(was_made_here(folder.path("draft")));
  mark_as_made_here(folder.path("draft"));
  fs::rename(folder.path("draft"), folder.path("cache"));
  fs::copy(folder.path("cache"), folder.path("copy"));
  EXPECT_TRUE(was_made_here(folder.path("cache")));
  EXPECT_FALSE(was_made_here(folder.path("copy")));
}

TEST(Untrusted, Control_characters_are_replaced_and_other_text_is_kept) {
  EXPECT_EQ(replace_control_characters("\x1b[2J \x7f \u009b2J"), "?[2J ? ?2J");
  EXPECT_EQ(replace_control_characters("5 \u00b5s\t\u00e9\n"), "5 \u00b5s\t\u00e9\n");
}

}  // namespace
}  // namespace hemiola
