// Relates a node's own clock to that of the leader, the node that coordinates the job.
//
// The protocols only measure durations. But the record of a run (record.h), which says how each
// worker has spent its time, has one time axis for all nodes, and the time that a message is under
// way is the difference of two nodes' clocks. So each node asks the leader for its time now and
// then, as in NTP, and assumes that the question took as long as the answer.
// The error is at most half of the round trip, so the fastest recent exchange counts. A new leader
// keeps the offset that it has, and the shared time therefore continues when the leader changes.
#pragma once

#include <optional>

#include "hemiola/core/types.h"

namespace hemiola::record {

class SharedClock {
 public:
  bool is_set() const { return offset_.has_value(); }
  // REQUIRES: is_set().
  Instant shared(Instant local) const { return local + *offset_; }

  // This node's clock defines the shared time, unless it knows that time already.
  void lead() { offset_ = offset_.value_or(Duration{}); }
  // The next answer replaces the offset, however long it takes.
  void follow_new_leader() { error_.reset(); }

  // The leader has answered with `leader_time`. The other two are local times.
  void on_answer(Instant asked, Instant leader_time, Instant answered) {
    // Quartz clocks drift apart, so an old measurement is worth less.
    constexpr int64_t kNanosecondsPerDrift = 50'000;
    const Duration error{(answered - asked).ns / 2};
    const Duration drift{(answered - measured_at_).ns / kNanosecondsPerDrift};
    if (error_ && error > *error_ + drift) return;
    offset_ = leader_time - (asked + error);
    error_ = error;
    measured_at_ = answered;
  }

 private:
  std::optional<Duration> offset_;
  std::optional<Duration> error_;
  Instant measured_at_;
};

}  // namespace hemiola::record
