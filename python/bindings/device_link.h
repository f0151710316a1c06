// A DeviceSum that Python implements. The event loop must not wait for the GIL, so threads of
// Python take its requests for copies from here, and leave the summaries of micro-batches here.
#pragma once

#include <atomic>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "hemiola/device_sum.h"

namespace hemiola {

// The copies of one direction. Any thread may call any method.
template <class Copy>
class CopyQueue {
 public:
  void push(Copy copy) {
    const std::lock_guard lock(mutex_);
    requested_.push_back(std::move(copy));
    ++pending_;
    changed_.notify_all();
  }
  size_t pending() const { return pending_; }

  // Waits for new requests. Returns none after close().
  std::vector<Copy> take() {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return !requested_.empty() || is_closed_; });
    if (is_closed_) requested_.clear();
    return std::exchange(requested_, {});
  }
  void end_one() {
    const std::lock_guard lock(mutex_);
    if (--pending_ == 0) changed_.notify_all();
  }
  void wait_until_idle() {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return pending_ == 0 || is_closed_; });
  }
  // No later copy completes.
  void close() {
    const std::lock_guard lock(mutex_);
    is_closed_ = true;
    changed_.notify_all();
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<Copy> requested_;
  std::atomic<size_t> pending_ = 0;  // the event loop polls it
  bool is_closed_ = false;
};

class DeviceLink : public DeviceSum {
 public:
  // What Python does on the program's thread. Summaries are numbered from 0.
  struct Callbacks {
    std::function<void(const Units&)> begin;
    std::function<void(std::span<const uint32_t>)> add;
    std::function<void(uint64_t summary)> wait;
  };

  class Summary : public MicroBatchSummary {
   public:
    explicit Summary(std::function<void()> wait) : wait_(std::move(wait)) {}

    // Only the first call counts.
    void set(Numbers numbers) {
      std::call_once(once_, [&] { numbers_ = std::move(numbers); });
      is_set_ = true;
    }
    const Numbers* poll() override { return is_set_ ? &numbers_ : nullptr; }
    void wait() override {
      if (!is_set_) wait_();
    }

   private:
    const std::function<void()> wait_;
    std::once_flag once_;
    Numbers numbers_;
    std::atomic<bool> is_set_ = false;
  };

  struct Download {
    std::optional<size_t> first;  // none for the magnitudes
    std::span<std::byte> to;
  };
  struct Upload {
    size_t first = 0, count = 0;
    std::shared_ptr<const float[]> results;
  };

  DeviceLink(Callbacks callbacks, size_t tensors)
      : callbacks_(std::move(callbacks)), takes_result_(tensors) {}

  // Python calls this before it contributes.
  std::shared_ptr<Summary> make_summary(uint64_t number) {
    return summary_ = std::make_shared<Summary>(std::bind_front(callbacks_.wait, number));
  }
  void take_results(const std::vector<size_t>& tensors) {
    for (std::atomic<bool>& takes : takes_result_) takes = false;
    for (const size_t tensor : tensors) takes_result_.at(tensor) = true;
  }

  std::shared_ptr<MicroBatchSummary> summarise() override { return summary_; }
  void begin(const Units& units) override { callbacks_.begin(units); }
  void add(std::span<const uint32_t> phases) override { callbacks_.add(phases); }

  void download(size_t first, std::span<std::byte> to) override { downloads.push({first, to}); }
  void download_magnitudes(std::span<uint8_t> to) override {
    downloads.push({std::nullopt, std::as_writable_bytes(to)});
  }
  size_t pending_downloads() override { return downloads.pending(); }

  bool takes_result(size_t tensor) override { return takes_result_[tensor]; }
  void upload(size_t first, size_t count, std::shared_ptr<const float[]> results) override {
    uploads.push({first, count, std::move(results)});
  }
  size_t pending_uploads() override { return uploads.pending(); }

  CopyQueue<Download> downloads;
  CopyQueue<Upload> uploads;

 private:
  const Callbacks callbacks_;
  std::shared_ptr<Summary> summary_;
  std::vector<std::atomic<bool>> takes_result_;
};

}  // namespace hemiola
