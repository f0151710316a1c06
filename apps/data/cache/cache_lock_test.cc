#include "data/cache/cache_lock.h"

#include <gtest/gtest.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <string>
#include <vector>

#include "hemiola/io/temp_folder.h"

namespace hemiola {
namespace {

TEST(CacheLock, Nobody_waits_for_a_process_that_is_stopped) {
  const test::TempFolder folder;
  const std::string path = folder.path("lock");
  const pid_t other = ::fork();
  if (other == 0) {
    const CacheLock lock(path, "packs", {});
    ::raise(SIGSTOP);
    ::_exit(0);
  }
  ASSERT_EQ(::waitpid(other, nullptr, WUNTRACED), other);
  std::vector<std::string> said;
  EXPECT_FALSE(CacheLock(path, "packs a.csv", [&](const std::string& line) {
                 said.push_back(line);
               }).held());
  const std::string who = "waiting for process " + std::to_string(other) + ", which packs a.csv";
  EXPECT_EQ(said, (std::vector<std::string>{who, "no longer " + who + ": it is stopped"}));
  ::kill(other, SIGKILL);
  ::waitpid(other, nullptr, 0);
  EXPECT_TRUE(CacheLock(path, "packs a.csv", {}).held());
}

}  // namespace
}  // namespace hemiola
