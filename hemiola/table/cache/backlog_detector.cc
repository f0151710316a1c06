#include "hemiola/table/cache/backlog_detector.h"

#include <utility>

namespace hemiola::table {

void BacklogDetector::set_held_up(bool is_held_up, Instant now) {
  if (held_up_since_) held_up_ = held_up_ + (now - *held_up_since_);
  held_up_since_ = is_held_up ? std::optional(now) : std::nullopt;
}

void BacklogDetector::tick(Instant now) {
  if (ticks_++ % ticks_per_window_ != 0) return;
  set_held_up(held_up_since_.has_value(), now);
  const Duration held_up = std::exchange(held_up_, {});
  const std::optional<Instant> start = std::exchange(window_start_, now);
  if (suspended_windows_ > 0) {
    --suspended_windows_;
  } else if (start && 3 * held_up.ns > (now - *start).ns) {
    suspended_windows_ = std::exchange(next_suspension_, 2 * next_suspension_);
  } else if (next_suspension_ > kShortestSuspension) {
    --next_suspension_;
  }
}

}  // namespace hemiola::table
