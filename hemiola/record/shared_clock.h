// The *shared time*, a common time axis that only the record needs.
//
// Each node periodically asks the leader for its time, as in NTP. The error is at most half the
// round trip plus the drift since, and the answer with the smallest bound is used. A new leader
// keeps its offset, so the shared time does not jump.
#pragma once

#include <optional>

#include "hemiola/core/types.h"

namespace hemiola::record {

class SharedClock {
 public:
  bool is_set() const { return offset_.has_value(); }
  // REQUIRES: is_set().
  Instant shared(Instant local) const { return local + *offset_; }

  // If a new leader does not know the shared time yet, its own clock defines it.
  void lead() { offset_ = offset_.value_or(Duration{}); }
  // The next answer replaces the offset, however long its round trip takes.
  void follow_new_leader() { error_.reset(); }

  // `asked` and `answered` are local times.
  void on_answer(Instant asked, Instant leader_time, Instant answered) {
    // Quartz clocks drift apart, so a measurement's error grows by 1 ns every 50,000 ns (20 ppm).
    constexpr int64_t kNanosecondsPerDrift = 50'000;
    const Duration error{(answered - asked).ns / 2};
    const Duration drift{(answered - measured_at_).ns / kNanosecondsPerDrift};
    if (error_ && error > *error_ + drift) return;
    offset_ = leader_time - (asked + error);
    error_ = error;
    measured_at_ = answered;
  }

 private:
  std::optional<Duration> offset_;  // the shared time minus the local time
  std::optional<Duration> error_;   // the largest possible error of `offset_` when it was measured
  Instant measured_at_;
};

}  // namespace hemiola::record
