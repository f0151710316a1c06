// Notices that refreshes take more than a node's links can spare, and then suspends subscriptions.
// Meanwhile reads fetch only what they need, as under `ssp` without prefetch().
//
// The links are *backed up* if, for a third of the time, a worker waits for rows while a round is
// arriving: between its announcement and its end. So neither latency nor a straggler counts, and
// nor do refreshes that the computation hides. No I/O and no clock.
#pragma once

#include <optional>

#include "hemiola/core/types.h"

namespace hemiola::table {

class BacklogDetector {
 public:
  explicit BacklogDetector(uint32_t workers) : ticks_per_window_(kClocksPerWindow * workers) {}

  void set_held_up(bool is_held_up, Instant now);
  // A worker has ended a step.
  void tick(Instant now);
  bool suspends_subscriptions() const { return suspended_windows_ > 0; }

 private:
  static constexpr uint32_t kClocksPerWindow = 4;
  // In windows. Only new subscriptions can show that the links have recovered. Each try costs a
  // window, so suspensions are much longer than that, and double while the trouble lasts.
  static constexpr uint64_t kShortestSuspension = 32;

  const uint32_t ticks_per_window_;
  uint32_t ticks_ = 0;
  std::optional<Instant> window_start_, held_up_since_;
  Duration held_up_;  // in this window
  uint64_t suspended_windows_ = 0, next_suspension_ = kShortestSuspension;
};

}  // namespace hemiola::table
