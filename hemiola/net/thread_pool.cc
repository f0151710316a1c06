#include "hemiola/net/thread_pool.h"

#include <algorithm>
#include <system_error>

namespace hemiola::net {

ThreadPool::ThreadPool(size_t threads) : threads_(std::min(threads, kMaxParallelThreads)) {}

ThreadPool::~ThreadPool() {
  {
    const std::lock_guard lock(mutex_);
    is_ending_ = true;
  }
  invited_.notify_all();
  for (std::thread& helper : helpers_) helper.join();
}

void ThreadPool::run(size_t count, size_t bytes, const ParallelTask& task) {
  const size_t threads = std::min({threads_, count, bytes / kBytesPerThread});
  if (threads <= 1) return serial_for(count, bytes, task);
  start_helpers(threads - 1);
  std::unique_lock lock(mutex_);
  task_ = &task;
  count_ = count;
  next_index_ = 0;
  invitations_ = threads - 1;
  lock.unlock();
  for (size_t i = 1; i < threads; ++i) invited_.notify_one();
  take_tasks(0);
  lock.lock();
  invitations_ = 0;
  helper_done_.wait(lock, [this] { return busy_helpers_ == 0; });
}

void ThreadPool::start_helpers(size_t count) {
  try {
    while (helpers_.size() < count) {
      helpers_.emplace_back(&ThreadPool::help, this, helpers_.size() + 1);
    }
  } catch (const std::system_error&) {
    threads_ = helpers_.size() + 1;  // the system allows no more
  }
}

void ThreadPool::help(size_t thread) {
  std::unique_lock lock(mutex_);
  for (;;) {
    invited_.wait(lock, [this] { return invitations_ > 0 || is_ending_; });
    if (is_ending_) return;
    --invitations_;
    ++busy_helpers_;
    lock.unlock();
    take_tasks(thread);
    lock.lock();
    if (--busy_helpers_ == 0) helper_done_.notify_one();
  }
}

void ThreadPool::take_tasks(size_t thread) {
  for (size_t index = next_index_++; index < count_; index = next_index_++) (*task_)(index, thread);
}

}  // namespace hemiola::net
