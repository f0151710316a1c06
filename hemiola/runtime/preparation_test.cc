#include "hemiola/runtime/preparation.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdlib>
#include <stdexcept>

namespace hemiola::runtime {
namespace {

TEST(Preparation, It_returns_or_throws_as_the_work_does) {
  const std::stop_source never;
  bool done = false;
  EXPECT_TRUE(run_unless_stopped([&] { done = true; }, never.get_token()));
  EXPECT_TRUE(done);
  const auto fail = [] { throw std::out_of_range("a broken line"); };
  EXPECT_THROW(run_unless_stopped(fail, never.get_token()), std::out_of_range);
}

TEST(Preparation, The_process_may_end_while_it_runs) {
  const auto leave = [] {
    std::stop_source stop;
    const auto endless = [stop]() mutable { stop.request_stop(), ::pause(); };
    std::exit(run_unless_stopped(endless, stop.get_token()) ? 1 : 7);
  };
  EXPECT_EXIT(leave(), testing::ExitedWithCode(7), "");
}

}  // namespace
}  // namespace hemiola::runtime
