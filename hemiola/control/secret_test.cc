#include "hemiola/control/secret.h"

#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <set>
#include <thread>
#include <vector>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola {
namespace {

template <class Call>
void expect_error_containing(const std::string& expected_text, const Call& call) {
  try {
    call();
    ADD_FAILURE() << "expected an error that contains " << expected_text;
  } catch (const Error& e) {
    EXPECT_NE(std::string(e.what()).find(expected_text), std::string::npos) << e.what();
  }
}

TEST(Secret, Tasks_that_start_concurrently_all_get_the_same_private_token) {
  const test::TempFolder folder;
  for (int job = 0; job < 20; ++job) {
    const std::string path = folder.path(std::to_string(job));
    std::filesystem::create_directory(path);
    std::vector<std::string> found(8);
    {
      std::vector<std::jthread> nodes;
      for (std::string& secret : found) nodes.emplace_back([&] { secret = token_in_home(path); });
    }
    EXPECT_EQ(std::set(found.begin(), found.end()).size(), 1U);
    EXPECT_EQ(token_in_home(path), found[0]) << "a later task, or the next job";
  }
  ::chmod(folder.path("0/.hemiola/token").c_str(), 0644);
  expect_error_containing("chmod 600", [&] { token_in_home(folder.path("0")); });
  expect_error_containing("HEMIOLA_TOKEN", [&] { token_in_home(folder.write("file", "")); });
}

TEST(Secret, A_user_supplied_secret_file_must_be_long_enough_and_private) {
  const test::TempFolder folder;
  const std::string file = folder.write("secret", "0123456789abcdef0123456789abcdef\n");
  ::chmod(file.c_str(), 0644);
  expect_error_containing("chmod 600", [&] { read_secret_file(file); });
  ::chmod(file.c_str(), 0600);
  EXPECT_EQ(read_secret_file(file), "0123456789abcdef0123456789abcdef");
  ::setenv("HEMIOLA_TOKEN", std::string(32, 'a').c_str(), 1);
  expect_error_containing("different tokens", [&] { take_token(file); });
  folder.write("secret", std::string(31, 'a') + "\n");
  expect_error_containing("`openssl rand -hex 32`", [&] { read_secret_file(file); });
  expect_error_containing("/no/such/file", [&] { read_secret_file("/no/such/file"); });
}

TEST(Secret, The_token_is_taken_out_of_the_environment) {
  ::setenv("HEMIOLA_TOKEN", "my-training-202701", 1);
  EXPECT_THROW(take_token(""), Error);
  ::setenv("HEMIOLA_TOKEN", "0123456789abcdef0123456789abcdef\n", 1);
  EXPECT_EQ(take_token(""), "0123456789abcdef0123456789abcdef");
  EXPECT_EQ(take_token(""), "");
}

}  // namespace
}  // namespace hemiola
