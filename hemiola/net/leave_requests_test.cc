#include "hemiola/net/leave_requests.h"

#include <gtest/gtest.h>
#include <signal.h>
#include <unistd.h>

#include <chrono>
#include <future>
#include <memory>
#include <thread>

namespace hemiola::net {
namespace {

using StartedBy = LeaveRequests::StartedBy;

// Sends `signal` to this process, which must be the child of a death test. Returns the exit status
// for the resulting request: 1 for leaving, 2 for ending the whole job, and 3 if none arrives.
int request_after_signal(StartedBy started_by, int signal) {
  ::signal(SIGHUP, SIG_DFL);  // the tests may run under nohup
  LeaveRequests requests(started_by);
  auto received = std::make_shared<std::promise<bool>>();
  requests.set_handler([received](LeaveAsked asked) { received->set_value(asked.whole_job); });
  ::kill(::getpid(), signal);
  auto whole_job = received->get_future();
  if (whole_job.wait_for(std::chrono::seconds(20)) != std::future_status::ready) return 3;
  return whole_job.get() ? 2 : 1;
}

// The signal would cut a plain sleep() short.
[[noreturn]] void signal_and_wait(int signal) {
  ::kill(::getpid(), signal);
  std::this_thread::sleep_for(std::chrono::seconds(20));
  ::_exit(0);
}

class LeaveRequestsTest : public testing::Test {
 protected:
  LeaveRequestsTest() { GTEST_FLAG_SET(death_test_style, "threadsafe"); }
};

TEST_F(LeaveRequestsTest, The_first_signal_of_a_user_asks_this_node_to_leave) {
  for (const int signal : {SIGINT, SIGTERM, SIGHUP}) {
    EXPECT_EXIT(::_exit(request_after_signal(StartedBy::user, signal)), testing::ExitedWithCode(1),
                "send a second signal to stop immediately");
  }
}

TEST_F(LeaveRequestsTest, The_launcher_asks_a_node_to_leave_or_the_job_to_end) {
  EXPECT_EXIT(::_exit(request_after_signal(StartedBy::launcher, SIGTERM)),
              testing::ExitedWithCode(1), "^$");
  EXPECT_EXIT(::_exit(request_after_signal(StartedBy::launcher, SIGINT)),
              testing::ExitedWithCode(2), "^$");
}

TEST_F(LeaveRequestsTest, A_users_signal_ends_the_process_if_no_handler_is_set_yet) {
  const auto begin = [] {
    LeaveRequests requests(StartedBy::user);
    signal_and_wait(SIGTERM);
  };
  EXPECT_EXIT(begin(), testing::ExitedWithCode(130), "interrupted");
}

TEST_F(LeaveRequestsTest, An_early_request_of_the_launcher_is_kept_until_a_handler_is_set) {
  const auto ask = [] {
    LeaveRequests requests(StartedBy::launcher);
    ::kill(::getpid(), SIGTERM);
    ::usleep(100'000);
    requests.set_handler([](LeaveAsked asked) { ::_exit(asked.whole_job ? 2 : 1); });
    ::sleep(20);
    ::_exit(0);
  };
  EXPECT_EXIT(ask(), testing::ExitedWithCode(1), "^$");
}

TEST_F(LeaveRequestsTest, A_signal_is_received_even_if_other_threads_were_started_earlier) {
  const auto with_thread = [] {
    std::thread([] { std::this_thread::sleep_for(std::chrono::seconds(30)); }).detach();
    ::_exit(request_after_signal(StartedBy::launcher, SIGTERM));
  };
  EXPECT_EXIT(with_thread(), testing::ExitedWithCode(1), "^$");
}

TEST(SignalTimes, Signals_within_a_moment_of_the_first_one_are_the_same_request) {
  using Occurrence = SignalTimes::Occurrence;
  SignalTimes times;
  const SignalTimes::Clock::time_point start;
  EXPECT_EQ(times.classify(start), Occurrence::first);
  EXPECT_EQ(times.classify(start + std::chrono::milliseconds(100)), Occurrence::repeated);
  EXPECT_EQ(times.classify(start + std::chrono::seconds(1)), Occurrence::second);
}

TEST_F(LeaveRequestsTest, A_second_signal_of_a_user_ends_the_process) {
  const auto twice = [] {
    LeaveRequests requests(StartedBy::user);
    std::promise<void> received;
    requests.set_handler([&received](LeaveAsked) { received.set_value(); });
    ::kill(::getpid(), SIGINT);
    received.get_future().wait();
    ::sleep(1);
    signal_and_wait(SIGINT);
  };
  EXPECT_EXIT(twice(), testing::ExitedWithCode(130), "interrupted");
}

}  // namespace
}  // namespace hemiola::net
