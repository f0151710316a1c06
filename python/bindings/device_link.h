// A DeviceSum that Python implements. The event loop must not wait for the GIL, so a thread of
// Python takes its requests for downloads from here.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstring>
#include <functional>
#include <mutex>
#include <utility>

#include "hemiola/device_sum.h"
#include "hemiola/error.h"

namespace hemiola {

class DeviceLink : public DeviceSum {
 public:
  using Add = std::function<void(std::span<const Factors>, bool)>;
  explicit DeviceLink(Add add) : add_(std::move(add)) {}

  void add(std::span<const Factors> factors, bool is_first) override { add_(factors, is_first); }
  void begin_download(std::span<std::byte> to) override {
    const std::lock_guard lock(mutex_);
    target_ = to;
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
  void write(size_t offset, std::span<const std::byte> sums) {
    const std::lock_guard lock(mutex_);
    if (is_closed_) return;
    if (offset + sums.size() > target_.size()) throw Error("a download exceeds the step's sums");
    std::memcpy(target_.data() + offset, sums.data(), sums.size());
  }
  void end_download() {
    const std::lock_guard lock(mutex_);
    if (!is_closed_) is_downloading_ = false;
  }
  // Afterwards the engine's memory is not touched any more, and so no download completes.
  void close() {
    const std::lock_guard lock(mutex_);
    is_closed_ = true;
    changed_.notify_all();
  }

 private:
  const Add add_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::span<std::byte> target_;
  std::atomic<bool> is_downloading_ = false;  // polled without the mutex, which write() holds long
  bool is_closed_ = false;
};

}  // namespace hemiola
