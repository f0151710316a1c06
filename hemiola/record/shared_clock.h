// Relates a node's own clock to that of the leader, the node that coordinates the job.
//
// Training itself needs no common clock, because its protocols only measure durations. But a run
// also records how each worker has spent its time (record.h), on one time axis for all nodes, which
// is called the *shared time*. Measuring how long a message is under way needs that axis too. So
// each node asks the leader for its time periodically, as in NTP, and assumes that the question and
// the answer were under way equally long. The error is at most half of the round trip, plus the
// drift of the clocks since the answer arrived, and the node uses the answer for which this bound
// is smallest. A node that becomes the leader keeps its offset from the shared time, which
// therefore does not jump when the leader changes.
#pragma once

#include <optional>

#include "hemiola/core/types.h"

namespace hemiola::record {

class SharedClock {
 public:
  // Whether this node knows the shared time.
  bool is_set() const { return offset_.has_value(); }
  // Converts a time of this node's clock to the shared time. REQUIRES: is_set().
  Instant shared(Instant local) const { return local + *offset_; }

  // Call this when the node becomes the leader. If it does not know the shared time yet, its own
  // clock defines that time.
  void lead() { offset_ = offset_.value_or(Duration{}); }
  // Call this when another node becomes the leader. The next answer then replaces the offset,
  // however long its round trip takes.
  void follow_new_leader() { error_.reset(); }

  // The leader has answered with `leader_time`. `asked` and `answered` are the local times at which
  // the question was sent and the answer arrived.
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
