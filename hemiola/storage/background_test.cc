#include "hemiola/storage/background.h"

#include <gtest/gtest.h>

#include <atomic>

namespace hemiola {
namespace {

TEST(Background, Work_is_done_in_order_by_another_thread) {
  std::vector<int> done;
  std::thread::id worker_thread;
  {
    Background background(1, 10);
    EXPECT_TRUE(background.idle());
    for (int i = 0; i < 100; ++i) {
      background.post([&, i](const auto&) {
        done.push_back(i);
        worker_thread = std::this_thread::get_id();
      });
    }
    background.wait();
    EXPECT_TRUE(background.idle());
    EXPECT_EQ(done.size(), 100U);
  }
  for (int i = 0; i < 100; ++i) EXPECT_EQ(done[static_cast<size_t>(i)], i);
  EXPECT_NE(worker_thread, std::this_thread::get_id());
}

TEST(Background, Posted_work_is_finished_before_the_destructor_returns) {
  std::atomic<int> done{0};
  {
    Background background(1, 10);
    for (int i = 0; i < 50; ++i) background.post([&](const auto&) { ++done; });
  }
  EXPECT_EQ(done, 50);
}

TEST(Background, No_more_buffers_are_in_use_than_allowed) {
  std::atomic<int> in_use{0}, max_in_use{0};
  size_t bytes = 0;
  Background background(3, 8);
  for (int i = 0; i < 1000; ++i) {
    Background::Buffer buffer = background.buffer();
    max_in_use = std::max<int>(max_in_use, ++in_use);
    EXPECT_EQ(buffer.size(), 0U);
    EXPECT_GE(buffer.capacity(), 8U);
    buffer.resize(i % 9);
    background.post(
        [&](const Background::Buffer& b) {
          bytes += b.size();
          --in_use;
        },
        std::move(buffer));
  }
  background.wait();
  EXPECT_LE(max_in_use, 3);
  size_t expected = 0;
  for (int i = 0; i < 1000; ++i) expected += static_cast<size_t>(i % 9);
  EXPECT_EQ(bytes, expected);
}

}  // namespace
}  // namespace hemiola
