#include "hemiola/sim/event_queue.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "hemiola/core/random.h"

namespace hemiola::sim {
namespace {

TEST(EventQueue, Pops_events_in_order_of_time_and_then_of_their_random_tie_breaker) {
  Random random(1);
  for (const size_t count : {1, 2, 4, 5, 6, 21, 1000}) {
    EventQueue queue;
    std::vector<QueueEntry> expected;
    for (size_t i = 0; i < count; ++i) {
      const QueueEntry due(static_cast<int64_t>(random.below(50)), static_cast<uint32_t>(random()),
                           static_cast<uint32_t>(i));
      queue.push(due);
      expected.push_back(due);
    }
    std::sort(expected.begin(), expected.end(), [](auto& a, auto& b) { return a.before(b); });
    for (const QueueEntry& due : expected) {
      const QueueEntry popped = queue.pop();
      EXPECT_EQ(popped.when, due.when);
      EXPECT_EQ(popped.order, due.order);
    }
    EXPECT_TRUE(queue.empty());
  }
}

TEST(EventQueue, Stays_in_order_when_pushes_and_pops_are_interleaved) {
  Random random(2);
  EventQueue queue;
  int64_t now = 0;
  for (int i = 0; i < 20000; ++i) {
    if (queue.empty() || random.chance(0.5)) {
      queue.push(QueueEntry(now + static_cast<int64_t>(random.below(1000)), 0, 0));
    } else {
      const int64_t when = queue.pop().when;
      EXPECT_GE(when, now);
      now = when;
    }
  }
}

}  // namespace
}  // namespace hemiola::sim
