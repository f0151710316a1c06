#include "hemiola/net/thread_pool.h"

#include <gtest/gtest.h>

#include <latch>

namespace hemiola::net {
namespace {

TEST(ThreadPool, Each_task_runs_once_before_the_call_returns) {
  ThreadPool pool(4);
  for (size_t count = 0; count < 300; ++count) {
    std::vector<int> runs(count);
    pool.run(count, count << 13, [&](size_t index, size_t) { ++runs[index]; });
    ASSERT_EQ(runs, std::vector<int>(count, 1));
  }
}

TEST(ThreadPool, Large_tasks_run_at_the_same_time_under_different_numbers) {
  ThreadPool pool(3);
  std::latch all_running(3);
  std::vector<int> tasks_of_thread(3);
  pool.run(3, 1 << 30, [&](size_t, size_t thread) {
    ++tasks_of_thread[thread];
    all_running.arrive_and_wait();
  });
  EXPECT_EQ(tasks_of_thread, std::vector<int>(3, 1));
}

}  // namespace
}  // namespace hemiola::net
