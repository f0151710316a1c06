// A DeviceSum that Python implements. The event loop must not wait for the GIL, so a thread of
// Python takes its requests for downloads from here.
#pragma once

#include <atomic>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <utility>

#include "hemiola/device_sum.h"

namespace hemiola {

class DeviceLink : public DeviceSum {
 public:
  using Add = std::function<void(std::span<const Factors>, bool)>;
  explicit DeviceLink(Add add) : add_(std::move(add)) {}

  void add(std::span<const Factors> factors, bool is_first) override { add_(factors, is_first); }
  // Python knows the target from ExactSteps::pinnable_memory().
  void begin_download(std::span<std::byte>) override {
    const std::lock_guard lock(mutex_);
    is_downloading_ = true;
    changed_.notify_all();
  }
  bool is_downloading() override { return is_downloading_; }

  // Returns false after close().
  bool wait_for_request() {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return is_downloading_ || is_closed_; });
    return !is_closed_;
  }
  void end_download() {
    const std::lock_guard lock(mutex_);
    is_downloading_ = false;
    changed_.notify_all();
  }
  void wait_until_idle() {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return !is_downloading_ || is_closed_; });
  }
  // No later download completes.
  void close() {
    const std::lock_guard lock(mutex_);
    is_closed_ = true;
    changed_.notify_all();
  }

 private:
  const Add add_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::atomic<bool> is_downloading_ = false;  // the event loop polls it
  bool is_closed_ = false;
};

}  // namespace hemiola
