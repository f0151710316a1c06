// The latest boundary of a node's first worker, from which the event loop writes an emergency
// checkpoint of the tables. Thread-safe.
#pragma once

#include <mutex>
#include <optional>
#include <span>

#include "hemiola/runtime/position/position_tracker.h"

namespace hemiola::runtime {

class LastBoundary {
 public:
  struct Copy {
    Position position;
    uint32_t pass = 0;
  };

  void set(const PositionTracker& tracker, const EpochRecords& epochs) {
    const std::span<const EpochRecord> records = epochs.all();
    const std::lock_guard lock(mutex_);
    // Only the last record can have changed, and copying all would take quadratic time.
    auto all = copy_ ? std::move(copy_->position.records) : std::vector<EpochRecord>();
    if (!all.empty()) all.resize(std::min(all.size() - 1, records.size()));
    all.insert(all.end(), records.begin() + std::ssize(all), records.end());
    copy_ = {tracker.here(), tracker.pass()};
    copy_->position.records = std::move(all);
    copy_->position.pending = epochs.pending();
  }
  void clear() {
    const std::lock_guard lock(mutex_);
    copy_.reset();
  }
  std::optional<Copy> get() {
    const std::lock_guard lock(mutex_);
    return copy_;
  }

 private:
  std::mutex mutex_;
  std::optional<Copy> copy_;
};

}  // namespace hemiola::runtime
