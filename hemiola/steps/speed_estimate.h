// A node's time for one micro-batch. A node that is too slow to get work is not measured, but it
// may have become fast again, so it gets a micro-batch now and then although that holds up the job.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "hemiola/core/types.h"

namespace hemiola::steps {

class SpeedEstimate {
 public:
  // Measurements may hold up the job for this share of its time.
  static constexpr double kBudget = 0.01;

  // `seconds` is the settled() value of an earlier generation.
  explicit SpeedEstimate(double seconds = 0) : seconds_(seconds), count_(seconds > 0 ? 2 : 0) {}

  double seconds() const { return seconds_; }  // 0 until the first measurement
  // 0 until the second, because the first may include compiling.
  double settled() const { return count_ >= 2 ? seconds_ : 0; }

  // A single stall counts as at most kOutlier times the estimate.
  void add(double seconds, Instant now) {
    constexpr double kSmoothing = 0.3, kOutlier = 3;
    seconds = std::max(seconds, 1e-9);
    const double outlier = std::exchange(outlier_, seconds > kOutlier * seconds_ ? seconds : 0);
    if (count_ == 0 || kOutlier * seconds < seconds_) {
      seconds_ = seconds;
      outlier_ = 0;
    } else if (outlier > 0 && outlier_ > 0) {
      seconds_ = std::min(seconds, outlier);
    } else {
      seconds_ += kSmoothing * (std::min(seconds, kOutlier * seconds_) - seconds_);
    }
    count_ = std::min(count_ + 1, 2u);
    measured_at_ = now;
  }

  // Whether to measure the node although it gets no work. The job can hide `hidden` seconds of a
  // measurement, and `nodes` such nodes share the budget.
  bool is_due(double hidden, size_t nodes, Instant now) {
    if (!measured_at_) measured_at_ = now;
    const double stall = std::max(seconds_ - hidden, 0.0) * static_cast<double>(nodes);
    return count_ < 2 || (now - *measured_at_).seconds() >= std::max(stall / kBudget, 4 * hidden);
  }

 private:
  double seconds_;
  uint32_t count_;
  double outlier_ = 0;  // the last measurement, if it was one
  std::optional<Instant> measured_at_;
};

}  // namespace hemiola::steps
