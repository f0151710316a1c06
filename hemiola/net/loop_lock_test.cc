#include "hemiola/net/loop_lock.h"

#include <gtest/gtest.h>

#include <thread>
#include <vector>

namespace hemiola::net {
namespace {

TEST(LoopLock, Only_one_thread_holds_the_lock_at_a_time) {
  LoopLock loop_lock;
  int counter = 0;
  std::vector<std::thread> threads;
  for (int t = 0; t < 4; ++t) {
    threads.emplace_back([&, t] {
      for (int i = 0; i < 20'000; ++i) {
        if (t % 2 == 0) {
          loop_lock.lock();
        } else if (!loop_lock.try_lock()) {
          --i;
          std::this_thread::yield();
          continue;
        }
        ++counter;
        loop_lock.unlock();
      }
    });
  }
  for (auto& thread : threads) thread.join();
  EXPECT_EQ(counter, 80'000);
}

}  // namespace
}  // namespace hemiola::net
