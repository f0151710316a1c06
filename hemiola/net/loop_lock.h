// The lock on a node's event loop, which different threads run at different times (node.h). Only
// its holder may touch the node's connections, its timers and the state machines that handle its
// messages.
//
// All operations are sequentially consistent, and the class Node, which implements the loop, relies
// on that: a thread that queues a request for the loop and fails to take the lock need not wait for
// it, because the holder checks the queue again after it has released the lock.
#pragma once

#include <atomic>
#include <cstdint>

namespace hemiola::net {

class LoopLock {
 public:
  bool try_lock() {
    uint32_t free = 0;
    return state_.compare_exchange_strong(free, 1);
  }

  void lock() {
    if (try_lock()) return;
    while (state_.exchange(2) != 0) state_.wait(2);
  }

  void unlock() {
    if (state_.exchange(0) == 2) state_.notify_one();
  }

 private:
  std::atomic<uint32_t> state_{0};  // 0: free, 1: held, 2: held, and others may be waiting
};

}  // namespace hemiola::net
