// A node's time for one micro-batch. A node that is too slow to get work is not measured, but it
// may have become fast again, so it gets a micro-batch now and then although that holds up the job.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <optional>
#include <utility>

#include "hemiola/core/types.h"

namespace hemiola::steps {

// So many micro-batches, in so many calls of the model.
struct Computed {
  uint32_t micro_batches = 0, calls = 0;
};

class SpeedEstimate {
 public:
  // Measurements may hold up the job for this share of its time.
  static constexpr double kBudget = 0.01;
  // A program may compile in each of these, for the same time, so their agreement proves nothing.
  static constexpr uint32_t kWarmUpMicroBatches = 3;
  static constexpr double kSmoothing = 0.3;

  // `seconds` is the settled() value of an earlier generation.
  explicit SpeedEstimate(double seconds = 0) : seconds_(seconds), is_settled_(seconds > 0) {}

  double seconds() const { return seconds_; }  // 0 until the first measurement
  // 0 while the node may still be warming up, and for as long as it then gets much faster.
  double settled() const { return is_settled_ ? seconds_ : 0; }
  // What the measurements until then have taken beyond the node's usual time.
  double warm_up_seconds() const { return warm_up_seconds_; }

  // How many times as long as one micro-batch on its own that work takes.
  double cost_of(Computed work) const {
    return work.micro_batches - fixed_share_ * (work.micro_batches - work.calls);
  }

  // A call with several micro-batches first corrects the fixed share, so that single ones decide
  // what a single one takes. REQUIRES: 0 < work.calls <= work.micro_batches.
  void add(Computed work, Duration spent, Instant now) {
    if (const double saved = work.micro_batches - work.calls; saved > 0 && seconds_ > 0) {
      const double share = (work.micro_batches - spent.seconds() / seconds_) / saved;
      fixed_share_ = std::lerp(fixed_share_, std::clamp(share, 0.0, 1.0),
                               std::max(kSmoothing, 1.0 / ++measurements_of_several_));
    }
    add(spent.seconds() / cost_of(work), now, work.calls);
  }

  // `seconds` is the mean of `count` micro-batches. A single stall counts as at most kOutlier times
  // the estimate.
  void add(double seconds, Instant now, uint32_t count = 1) {
    constexpr double kOutlier = 3;
    seconds = std::max(seconds, 1e-9);
    const double outlier = std::exchange(outlier_, seconds > kOutlier * seconds_ ? seconds : 0);
    const bool has_fallen = seconds_ == 0 || kOutlier * seconds < seconds_;
    if (has_fallen) {
      seconds_ = seconds;
      outlier_ = 0;
    } else if (outlier > 0 && outlier_ > 0) {
      seconds_ = std::min(seconds, outlier);
    } else {
      seconds_ += (1 - std::pow(1 - kSmoothing, count)) *
                  (std::min(seconds, kOutlier * seconds_) - seconds_);
    }
    measured_at_ = now;
    if (is_settled_) return;
    unsettled_seconds_ += seconds;
    is_settled_ = ++count_ > kWarmUpMicroBatches && !has_fallen;
    if (is_settled_) warm_up_seconds_ = std::max(unsettled_seconds_ - count_ * seconds_, 0.0);
  }

  // Whether to measure the node although it gets no work. The job can hide `hidden` seconds of a
  // measurement, and `nodes` such nodes share the budget.
  bool is_due(double hidden, size_t nodes, Instant now) {
    if (!measured_at_) measured_at_ = now;
    const double stall = std::max(seconds_ - hidden, 0.0) * static_cast<double>(nodes);
    // Two compilations in a row would otherwise keep a fast node idle for a hundred times as long.
    if (!is_settled_ || outlier_ > 0) return true;
    return (now - *measured_at_).seconds() >= std::max(stall / kBudget, 4 * hidden);
  }

 private:
  double seconds_;
  double fixed_share_ = 0;  // of `seconds_`: what a call takes however many micro-batches it has
  uint64_t measurements_of_several_ = 0;
  bool is_settled_;
  uint32_t count_ = 0;  // the measurements until it has settled
  double unsettled_seconds_ = 0, warm_up_seconds_ = 0;
  double outlier_ = 0;  // the last measurement, if it was one
  std::optional<Instant> measured_at_;
};

}  // namespace hemiola::steps
