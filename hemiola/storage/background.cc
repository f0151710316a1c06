#include "hemiola/storage/background.h"

#include <algorithm>
#include <utility>

namespace hemiola {

Background::~Background() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_all();
  if (thread_.joinable()) thread_.join();
}

Background::Buffer Background::buffer() {
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [&] { return !free_.empty() || allocated_ < buffers_; });
  Buffer buffer;
  if (free_.empty()) {
    ++allocated_;
    buffer.reserve(buffer_bytes_);
  } else {
    buffer = std::move(free_.back());
    free_.pop_back();
  }
  return buffer;
}

void Background::post(Work work, Buffer buffer) {
  {
    const std::lock_guard lock(mutex_);
    // Start the thread first: if that throws, no task may be queued, or wait() would block forever.
    if (!thread_.joinable()) thread_ = std::thread([this] { run(); });
    posted_.push_back({std::move(work), std::move(buffer)});
  }
  changed_.notify_all();
}

void Background::stream(const std::function<void(const Sink&)>& feed, const Work& work) {
  Buffer filling = buffer();
  feed([&](std::span<const std::byte> bytes) {
    while (!bytes.empty()) {
      if (filling.size() == buffer_bytes_) {
        post(work, std::move(filling));
        filling = buffer();
      }
      const size_t n = std::min(bytes.size(), buffer_bytes_ - filling.size());
      filling.insert(filling.end(), bytes.begin(), bytes.begin() + static_cast<ptrdiff_t>(n));
      bytes = bytes.subspan(n);
    }
  });
  post(work, std::move(filling));
}

bool Background::idle() const {
  const std::lock_guard lock(mutex_);
  return posted_.empty() && !busy_;
}

void Background::wait() const {
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [&] { return posted_.empty() && !busy_; });
}

// The buffers are freed whenever the queue is empty, because checkpoints are rare.
void Background::run() {
  std::unique_lock lock(mutex_);
  for (;;) {
    changed_.wait(lock, [&] { return stopping_ || !posted_.empty(); });
    if (posted_.empty()) return;
    Posted next = std::move(posted_.front());
    posted_.pop_front();
    busy_ = true;
    lock.unlock();
    next.work(next.buffer);
    lock.lock();
    busy_ = false;
    if (next.buffer.capacity() > 0) {
      next.buffer.clear();
      free_.push_back(std::move(next.buffer));
    }
    if (posted_.empty()) {
      allocated_ -= free_.size();
      free_.clear();
    }
    changed_.notify_all();
  }
}

}  // namespace hemiola
