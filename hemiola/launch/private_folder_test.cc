#include <gtest/gtest.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <filesystem>

#include "hemiola/io/temp_folder.h"
#include "hemiola/launch.h"

namespace hemiola {
namespace {

TEST(PrivateFolder, What_a_killed_process_has_left_is_removed_by_the_next) {
  const test::TempFolder shared;
  const std::string in = shared.path("in");
  std::filesystem::create_directories(in + "/hemiola-models");
  const PrivateFolder alive(in);
  const pid_t other = ::fork();
  if (other == 0) {
    const PrivateFolder folder(in);
    ::raise(SIGKILL);
  }
  ASSERT_EQ(::waitpid(other, nullptr, 0), other);
  const auto count = [&] { return std::distance(std::filesystem::directory_iterator(in), {}); };
  EXPECT_EQ(count(), 3);
  {
    const PrivateFolder next(in);
    EXPECT_EQ(count(), 3);
  }
  EXPECT_EQ(count(), 2);
  EXPECT_TRUE(std::filesystem::exists(alive.path()));
}

}  // namespace
}  // namespace hemiola
