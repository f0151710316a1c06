#include "hemiola/runtime/node/preparation.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdlib>
#include <stdexcept>

namespace hemiola::runtime {
namespace {

TEST(Preparation, The_completion_or_the_exception_of_the_work_reaches_the_caller) {
  const std::stop_source never_stopped;
  bool done = false;
  EXPECT_TRUE(run_unless_stopped([&] { done = true; }, never_stopped.get_token()));
  EXPECT_TRUE(done);
  const auto fail = [] { throw std::out_of_range("a broken line"); };
  EXPECT_THROW(run_unless_stopped(fail, never_stopped.get_token()), std::out_of_range);
}

TEST(Preparation, The_process_can_exit_while_the_work_is_still_running) {
  const auto exit_during_work = [] {
    std::stop_source stop;
    const auto endless = [stop]() mutable { stop.request_stop(), ::pause(); };
    std::exit(run_unless_stopped(endless, stop.get_token()) ? 1 : 7);
  };
  EXPECT_EXIT(exit_during_work(), testing::ExitedWithCode(7), "");
}

}  // namespace
}  // namespace hemiola::runtime
