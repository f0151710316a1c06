// The lock on a node's event loop (node.h). It guards the connections, timers and state machines.
//
// Node relies on its sequential consistency: a thread that queues a call and fails to take the lock
// need not wait, because the holder checks the queue again after unlocking.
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
