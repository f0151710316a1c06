// A bounded queue that carries a run's events to a Python thread (python/hemiola/_base/events.py).
//
// Listeners may run on the thread that sends heartbeats, so they must neither wait for the GIL nor
// run a user's code.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

namespace hemiola {

// Thread-safe. No method waits for anything but the other methods, and none needs the GIL.
class EventQueue {
 public:
  explicit EventQueue(size_t capacity) : capacity_(capacity) {}

  // Consecutive `progress` events replace each other. Otherwise a full queue drops the event.
  void push(std::string json, bool is_progress) {
    const std::lock_guard lock(mutex_);
    if (is_progress && ends_with_progress_ && !events_.empty()) {
      events_.back() = std::move(json);
    } else if (events_.size() < capacity_) {
      events_.push_back(std::move(json));
      ends_with_progress_ = is_progress;
      ++accepted_;
    } else if (!is_progress) {
      ++dropped_;
    }
  }

  std::optional<std::string> pop() {
    const std::lock_guard lock(mutex_);
    if (events_.empty()) return std::nullopt;
    std::string oldest = std::move(events_.front());
    events_.pop_front();
    return oldest;
  }

  // The number of events that pop() has returned or will return.
  uint64_t accepted() const {
    const std::lock_guard lock(mutex_);
    return accepted_;
  }
  // The number of events other than `progress` for which there was no room.
  uint64_t dropped() const {
    const std::lock_guard lock(mutex_);
    return dropped_;
  }

 private:
  const size_t capacity_;
  mutable std::mutex mutex_;  // guards the following
  std::deque<std::string> events_;
  bool ends_with_progress_ = false;
  uint64_t accepted_ = 0;
  uint64_t dropped_ = 0;
};

// Python's handle on a queue. The engine shares the queue and not this object, because destroying a
// Python object needs the GIL.
struct SharedEventQueue {
  explicit SharedEventQueue(size_t capacity) : queue(std::make_shared<EventQueue>(capacity)) {}

  std::shared_ptr<EventQueue> queue;
};

}  // namespace hemiola
