#include "hemiola/net/stop_signals.h"

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

namespace hemiola::net {
namespace {

class StopSignalsTest : public testing::Test {
 protected:
  StopSignalsTest() { GTEST_FLAG_SET(death_test_style, "threadsafe"); }
};

TEST_F(StopSignalsTest, The_programs_own_signal_handler_is_restored_afterwards) {
  const auto after_job = [] {
    ::signal(SIGTERM, [](int) { ::_exit(7); });
    {
      const StopSignals signals;
    }
    ::raise(SIGTERM);
  };
  EXPECT_EXIT(after_job(), testing::ExitedWithCode(7), "^$");
}

TEST_F(StopSignalsTest, A_node_can_still_terminate_a_helper_that_it_has_forked) {
  const auto terminate_helper = [] {
    const StopSignals signals;
    const pid_t helper = ::fork();
    if (helper == 0) ::_exit(static_cast<int>(::sleep(20)));
    ::kill(helper, SIGTERM);
    int status = 0;
    ::waitpid(helper, &status, 0);
    ::_exit(WIFSIGNALED(status) && !signals.take() ? 0 : 1);
  };
  EXPECT_EXIT(terminate_helper(), testing::ExitedWithCode(0), "^$");
}

}  // namespace
}  // namespace hemiola::net
