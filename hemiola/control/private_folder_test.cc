#include "hemiola/control/private_folder.h"

#include <gtest/gtest.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <filesystem>

#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola {
namespace {

TEST(PrivateFolder, Creating_a_folder_removes_the_folder_of_a_killed_process) {
  const test::TempFolder shared;
  const std::string parent = shared.path("in");
  std::filesystem::create_directories(parent + "/hemiola-models");
  const PrivateFolder alive(parent);
  const pid_t other = ::fork();
  if (other == 0) {
    const PrivateFolder folder(parent);
    ::raise(SIGKILL);
  }
  ASSERT_EQ(::waitpid(other, nullptr, 0), other);
  const auto count = [&] { return std::distance(std::filesystem::directory_iterator(parent), {}); };
  EXPECT_EQ(count(), 3);
  {
    const PrivateFolder next(parent);
    EXPECT_EQ(count(), 3);
  }
  EXPECT_EQ(count(), 2);
  EXPECT_TRUE(std::filesystem::exists(alive.path()));
}

TEST(FolderOfUser, Names_that_others_have_taken_are_passed_over) {
  const test::TempFolder shared;
  const std::string parent = shared.path("."), first = folder_of_user(parent);
  std::filesystem::permissions(first, std::filesystem::perms::all);
  const std::string second = folder_of_user(parent);
  std::filesystem::rename(second, shared.path("elsewhere"));
  std::filesystem::create_symlink(shared.path("elsewhere"), second);
  const std::string third = folder_of_user(parent);
  EXPECT_TRUE(first != second && third != first && third != second);
  EXPECT_EQ(folder_of_user(parent), third);
}

}  // namespace
}  // namespace hemiola
