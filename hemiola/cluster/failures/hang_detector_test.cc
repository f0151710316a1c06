#include "hemiola/cluster/failures/hang_detector.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

class HangDetectorTest : public testing::Test {
 protected:
  using Action = HangDetector::Action;
  using Seconds = std::vector<int>;

  HangDetectorTest() { options_.heartbeat = seconds(1); }

  // After some progress the worker makes none for `length` seconds. Returns when it was reported.
  Seconds stall(int length, Activities job, int stop_at = INT32_MAX) {
    ++worker_.progress;
    Seconds warnings;
    for (int second = 0; second <= length; ++second) {
      const auto verdict =
          detector_.judge({&worker_, 1}, {job, seconds(std::max(0, second - stop_at)), is_needed_});
      if (!verdict.warning.empty()) warnings.push_back(second);
      action_ = verdict.action;
    }
    return warnings;
  }

  ClusterOptions options_;
  HangDetector detector_{options_};
  WorkerSample worker_{0, WorkerSample::State::writing};
  bool is_needed_ = false;
  Action action_ = Action::none;
};

TEST_F(HangDetectorTest,
       Work_gets_a_minute_or_five_times_its_longest_time_and_twice_that_after_a_removal) {
  worker_.state = WorkerSample::State::micro_batch;
  EXPECT_EQ(stall(200, kBusy), Seconds{60});  // all nodes compile
  stall(999, kWaiting);
  EXPECT_EQ(action_, Action::none);

  worker_.state = WorkerSample::State::download;
  stall(59, kWaiting);
  EXPECT_EQ(action_, Action::none);
  worker_.state = WorkerSample::State::update;
  stall(60, kWaiting);
  EXPECT_EQ(action_, Action::leave);
  stall(119, kWaiting);
  EXPECT_EQ(action_, Action::none);
}

TEST_F(HangDetectorTest, A_micro_batch_may_take_twice_as_long_as_a_warm_up) {
  worker_.state = WorkerSample::State::micro_batch;
  detector_.warm_up = seconds(120);
  EXPECT_EQ(stall(240, kWaiting), (Seconds{60, 240}));
  EXPECT_EQ(action_, Action::leave);
}

TEST_F(HangDetectorTest, Nodes_that_hang_together_do_not_double_each_others_limit) {
  HangDetector neighbour(options_);
  const WorkerSample hung{1, WorkerSample::State::update};
  for (int second = 0; second <= 62; ++second) {
    neighbour.judge({&hung, 1}, {kWaiting});
    detector_.limits.merge(neighbour.limits);
    if (second >= 2) action_ = detector_.judge({&hung, 1}, {kWaiting}).action;
  }
  EXPECT_EQ(action_, Action::leave);
}

TEST_F(HangDetectorTest, The_first_evaluation_and_a_node_that_the_job_needs_get_the_whole_limit) {
  for (const auto work : {WorkerSample::State::evaluation, WorkerSample::State::update}) {
    worker_.state = work;
    is_needed_ = work == WorkerSample::State::update;
    stall(1799, kWaiting);
    EXPECT_EQ(action_, Action::none);
  }
}

TEST_F(HangDetectorTest, The_writer_is_named_after_a_minute_and_ten_times_its_longest_delay) {
  EXPECT_EQ(stall(70, kWaiting), Seconds{60});
  EXPECT_EQ(stall(1799, kWaiting), Seconds{700});
  EXPECT_EQ(action_, Action::none);
}

TEST_F(HangDetectorTest, At_the_limit_a_node_leaves_and_exits_if_it_cannot) {
  EXPECT_EQ(stall(1800, kWaiting), (Seconds{60, 1800}));
  EXPECT_EQ(action_, Action::leave);
  stall(1810, kWaiting);
  EXPECT_EQ(action_, Action::exit);
  stall(0, kWaiting);
  EXPECT_EQ(action_, Action::none);
}

TEST_F(HangDetectorTest, A_stop_has_a_grace_period_and_spares_a_node_that_saves) {
  EXPECT_EQ(stall(40, kWaiting, 30), Seconds{40});
  EXPECT_EQ(action_, Action::leave);
  worker_.state = WorkerSample::State::saving;
  stall(1000, kWaiting, 0);
  EXPECT_EQ(action_, Action::none);
}

TEST_F(HangDetectorTest, A_node_for_which_nobody_waits_stays_and_reports_only_a_standstill) {
  EXPECT_EQ(stall(5000, kProgressing, 0), Seconds{});
  EXPECT_EQ(stall(5000, kBusy, 0), Seconds{60});
  EXPECT_EQ(action_, Action::none);
}

TEST_F(HangDetectorTest, A_waiting_node_reports_only_if_all_wait) {
  worker_.state = WorkerSample::State::waiting;
  EXPECT_EQ(stall(5000, kWaiting | kBusy), Seconds{});
  EXPECT_EQ(stall(5000, kWaiting), Seconds{60});
  EXPECT_EQ(action_, Action::none);
}

}  // namespace
}  // namespace hemiola
