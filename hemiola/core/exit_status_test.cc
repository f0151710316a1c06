#include "hemiola/core/exit_status.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

TEST(ExitStatus, Only_a_job_that_ended_as_planned_and_not_early_gives_zero) {
  for (unsigned bits = 0; bits < 32; ++bits) {
    const auto bit = [&](int n) { return (bits >> n & 1) != 0; };
    const JobOver over{.ok = bit(0),
                       .fenced = bit(1),
                       .early = bit(2),
                       .left = bit(3),
                       .node_only_failure = bit(4)};
    const bool done = over.ok && !over.early;
    EXPECT_EQ(exit_status(over) == 0, done) << bits;
    EXPECT_EQ(exit_status_for_launcher(over) == 0, done && !over.left) << bits;
  }
}

TEST(ExitStatus, A_scheduler_can_tell_whether_another_try_may_help) {
  EXPECT_EQ(exit_status({.ok = true, .early = true}), 130);
  EXPECT_EQ(exit_status({.ok = false, .early = true}), 75);
  EXPECT_EQ(exit_status({.ok = false, .fenced = true}), 75);
  EXPECT_EQ(exit_status({.ok = false}), 1);
  EXPECT_EQ(exit_status({.ok = false, .code = ErrorCode::disk_full}), 75);
  EXPECT_EQ(exit_status({.ok = false, .code = ErrorCode::unavailable}), 75);
  EXPECT_EQ(exit_status({.ok = false, .code = ErrorCode::diverged}), 1);
  EXPECT_EQ(exit_status({.ok = false, .code = ErrorCode::job_over}), 1);
}

TEST(ExitStatus, The_code_of_an_unfinished_job_gives_the_same_status) {
  for (const JobOver& over :
       {JobOver{.ok = true, .early = true}, JobOver{.ok = true, .early = true, .left = true},
        JobOver{.early = true}, JobOver{.fenced = true}, JobOver{},
        JobOver{.early = true, .code = ErrorCode::cut_off}, JobOver{.code = ErrorCode::diverged}}) {
    EXPECT_EQ(exit_code(code_of(over)), exit_status(over)) << to_string(code_of(over));
  }
}

}  // namespace
}  // namespace hemiola
