// The threads that help the event loop with arithmetic. They start when they are
// first needed. The caller works too, and never waits for a helper to wake up.
#pragma once

#include <atomic>
#include <condition_variable>
#include <mutex>
#include <thread>
#include <vector>

#include "hemiola/core/parallel_for.h"

namespace hemiola::net {

class ThreadPool {
 public:
  // `threads` includes the caller's.
  explicit ThreadPool(size_t threads);
  ~ThreadPool();

  // A ParallelFor. Only one thread at a time may call it.
  void run(size_t count, size_t bytes, const ParallelTask& task);

 private:
  // Processing this much takes a few times as long as waking a thread.
  static constexpr size_t kBytesPerThread = 256 << 10;

  void start_helpers(size_t count);
  void help(size_t thread);
  void take_tasks(size_t thread);

  size_t threads_;
  std::vector<std::thread> helpers_;

  // These two change only while there is neither an invitation nor a busy helper.
  const ParallelTask* task_ = nullptr;
  size_t count_ = 0;
  std::atomic<size_t> next_index_{0};

  std::mutex mutex_;  // guards the rest
  std::condition_variable invited_, helper_done_;
  size_t invitations_ = 0, busy_helpers_ = 0;
  bool is_ending_ = false;
};

}  // namespace hemiola::net
