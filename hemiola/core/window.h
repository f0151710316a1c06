// How many bytes of a stream may be in flight: twice what its path delivers in a round trip. That
// fills a long path, and keeps the queue before a slow one short.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "hemiola/core/types.h"

namespace hemiola {

class Window {
 public:
  Window(size_t least, size_t most) : least_(least), most_(most), bytes_(least) {}

  size_t bytes() const { return bytes_; }
  size_t most() const { return most_; }

  // The byte at this offset of the stream has been sent, or asked for.
  void on_begun(uint64_t offset, Instant now) {
    if (!timed_) timed_ = {offset, delivered_, now};
  }

  // The stream has arrived up to `end`.
  void on_delivered(uint64_t end, Instant now) {
    delivered_ = end;
    if (!timed_ || end <= timed_->offset) return;
    const double trip = std::max((now - timed_->since).seconds(), 1e-9);
    shortest_trip_ = std::min(shortest_trip_, trip);
    const double rate = static_cast<double>(end - timed_->delivered) / trip;
    const size_t fitting =
        std::clamp(static_cast<size_t>(2 * rate * shortest_trip_), least_, most_);
    // Without a queue, a low rate only shows that the sender had little to send.
    if (fitting > bytes_ || trip > 3 * shortest_trip_) bytes_ = fitting;
    timed_.reset();
  }

 private:
  struct Timed {
    uint64_t offset = 0, delivered = 0;
    Instant since;
  };

  size_t least_, most_, bytes_;
  uint64_t delivered_ = 0;
  std::optional<Timed> timed_;
  double shortest_trip_ = 1e9;  // in seconds
};

}  // namespace hemiola
