// When the copies between the host and a GPU end.
#pragma once

#include <algorithm>
#include <chrono>
#include <map>

namespace fake_cuda {

using Duration = std::chrono::nanoseconds;
using Time = std::chrono::time_point<std::chrono::steady_clock, Duration>;

// One direction of a GPU's bus, which all streams share. A copy gets the time that those enqueued
// before it have left free, so one that still waits for its stream does not hold up the others.
class BusLane {
 public:
  // Returns the end of a copy that is ready at `start`, which is not before `now`.
  Time reserve(Time now, Time start, Duration duration) {
    busy_.erase(busy_.begin(), busy_.lower_bound(now));
    Time busy_from = start, end = start + duration;
    auto period = busy_.lower_bound(start);
    while (period != busy_.end() && period->second < end) {
      const auto [until, from] = *period;
      end += until - std::max(from, start);
      busy_from = std::min(busy_from, from);
      period = busy_.erase(period);
    }
    busy_.emplace(end, busy_from);
    return end;
  }

 private:
  std::map<Time, Time> busy_;  // the starts of disjoint periods, by their ends
};

}  // namespace fake_cuda
