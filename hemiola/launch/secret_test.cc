#include "hemiola/launch/secret.h"

#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <set>
#include <thread>
#include <vector>

#include "hemiola/core/check.h"
#include "hemiola/io/temp_folder.h"

namespace hemiola {
namespace {

template <class Call>
void refused(const std::string& with, const Call& call) {
  try {
    call();
    ADD_FAILURE() << "nothing refused with " << with;
  } catch (const Error& e) {
    EXPECT_NE(std::string(e.what()).find(with), std::string::npos) << e.what();
  }
}

TEST(Secret, Whoever_comes_first_all_have_the_same) {
  const test::TempFolder folder;
  for (int job = 0; job < 20; ++job) {
    const std::string at = folder.path(std::to_string(job));
    std::vector<std::string> found(8);
    {
      std::vector<std::jthread> nodes;
      for (std::string& secret : found) nodes.emplace_back([&] { secret = secret_of_user(at); });
    }
    EXPECT_EQ(std::set(found.begin(), found.end()).size(), 1U);
    EXPECT_EQ(secret_of_user(at), found[0]) << "a later node, or the next job";
  }
}

TEST(Secret, What_a_crash_or_a_full_disk_left_is_written_anew) {
  const test::TempFolder folder;
  const std::string at = folder.path("own");
  const std::string before = secret_of_user(at);
  std::filesystem::resize_file(at + "/secret", 5);
  const std::string after = secret_of_user(at);
  EXPECT_NE(after, before);
  EXPECT_EQ(secret_of_user(at), after);
}

TEST(Secret, Only_its_user_may_read_it) {
  const test::TempFolder folder;
  const std::string at = folder.path("own");
  secret_of_user(at);
  struct stat info {};
  ASSERT_EQ(::stat((at + "/secret").c_str(), &info), 0);
  EXPECT_EQ(info.st_mode & 0777, 0600U);
  ASSERT_EQ(::stat(at.c_str(), &info), 0);
  EXPECT_EQ(info.st_mode & 0777, 0700U);
}

TEST(Secret, A_folder_that_others_may_have_prepared_is_refused) {
  const test::TempFolder folder;
  const std::string at = folder.path("own");
  secret_of_user(at);
  std::filesystem::create_symlink(at, folder.path("link"));
  refused("not this user's alone", [&] { secret_of_user(folder.path("link")); });
  ::chmod(at.c_str(), 0750);
  refused("`cluster.secret_file`", [&] { secret_of_user(at); });
  refused("not this user's alone", [&] { secret_of_user(folder.write("file", "")); });
  if (::geteuid() != 0) return;
  ::chmod(at.c_str(), 0700);
  ASSERT_EQ(::chown(at.c_str(), 65534, 65534), 0);
  refused("not this user's alone", [&] { secret_of_user(at); });
}

TEST(Secret, A_file_that_was_named_must_be_long_enough_and_private) {
  const test::TempFolder folder;
  const std::string file = folder.write("secret", "0123456789abcdef\n");
  ::chmod(file.c_str(), 0644);
  refused("chmod 600", [&] { secret_in(file); });
  ::chmod(file.c_str(), 0600);
  EXPECT_EQ(secret_in(file), "0123456789abcdef");
  folder.write("secret", "short");
  refused("shorter than 16", [&] { secret_in(file); });
  refused("/no/such/file", [&] { secret_in("/no/such/file"); });
}

}  // namespace
}  // namespace hemiola
