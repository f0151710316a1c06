// Carries the events of a training run, such as the end of an epoch, from the threads of Hemiola's
// C++ library (the *engine*) to Python.
//
// A listener (the callback that receives events) runs on the thread that emits the event, which may
// be the one that sends this process's heartbeats. It must therefore neither wait for the GIL nor
// run a user's code. So the listener only appends the event to this queue, and a Python thread
// (python/hemiola/_events.py) takes it from there. The queue is bounded, because that thread may
// fall behind.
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

  // Appends an event in its JSON form. A `progress` event, which is a periodic update on the
  // current epoch, replaces the last event in the queue if that is a `progress` event too. In all
  // other cases the event is dropped if the queue is full.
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

  // Removes and returns the oldest event, if there is one.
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
