// Notices that this node's disk hangs. It judges single calls (io/disk_calls.h), so the size of a
// checkpoint does not matter. Like HangDetector, it counts time in samples.
#pragma once

#include <algorithm>
#include <utility>

#include "hemiola/cluster/options.h"

namespace hemiola {

class DiskDetector {
 public:
  explicit DiskDetector(const ClusterOptions& options) : options_(options) {}

  // Call it with each heartbeat. A disk may be silent for as long as a peer, or twice as long as it
  // has been before it answered.
  bool hangs(uint64_t oldest_call) {
    if (std::exchange(call_, oldest_call) != oldest_call || oldest_call == 0) {
      longest_ = std::max(longest_, std::exchange(silence_, {}));
      return false;
    }
    silence_ = silence_ + options_.heartbeat;
    return silence_ >= std::max(options_.silence_limit, longest_ + longest_);
  }
  Duration silence() const { return silence_; }

 private:
  const ClusterOptions& options_;
  uint64_t call_ = 0;
  Duration silence_, longest_;
};

}  // namespace hemiola
