#include "data/cache/cache_lock.h"

#include <gtest/gtest.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <string>
#include <vector>

#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola {
namespace {

TEST(CacheLock, A_process_gives_up_waiting_if_the_holder_is_stopped) {
  const test::TempFolder folder;
  const std::string path = folder.path("lock");
  const pid_t holder = ::fork();
  if (holder == 0) {
    const CacheLock lock(path, "packs", {});
    ::raise(SIGSTOP);
    ::_exit(0);
  }
  ASSERT_EQ(::waitpid(holder, nullptr, WUNTRACED), holder);
  std::vector<std::string> messages;
  EXPECT_FALSE(CacheLock(path, "packs a.csv", [&](const std::string& line) {
                 messages.push_back(line);
               }).held());
  const std::string waiting =
      "waiting for process " + std::to_string(holder) + ", which packs a.csv";
  EXPECT_EQ(messages, (std::vector<std::string>{
                          waiting, "no longer " + waiting + ": it is making no progress"}));
  ::kill(holder, SIGKILL);
  ::waitpid(holder, nullptr, 0);
  EXPECT_TRUE(CacheLock(path, "packs a.csv", {}).held());
}

}  // namespace
}  // namespace hemiola
