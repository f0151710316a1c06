// Notices that this node's program hangs. The event loop keeps sending heartbeats then, so the
// failure detector sees nothing.
//
// Each node judges only itself, so the leader is no special case. With every heartbeat it samples
// its workers, and learns through the leader what the others do. Time is counted in samples, so it
// does not pass while the process is suspended.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "hemiola/cluster/options.h"

namespace hemiola {

struct WorkerSample {
  enum class State : uint8_t { computing, saving, waiting };
  uint64_t progress = 0;  // changes with every step and call
  State state = State::waiting;
};

// A set of what some workers have done since the previous sample. Those without progress have
// either waited for others or been busy.
using Activities = uint8_t;
inline constexpr Activities kProgressing = 1, kWaiting = 2, kBusy = 4;

// For how long a node may hold up a job that is stopping, and how long it then has to leave.
inline constexpr Duration kStopGrace = seconds(10);

class HangDetector {
 public:
  enum class Action : uint8_t {
    none,
    leave,  // ask to leave, so that the node's rows are handed over
    exit    // leaving has not worked, for example because the worker hangs while it holds rows
  };
  struct Verdict {
    Action action = Action::none;
    std::string warning;  // if not empty, it is logged with the program's stack
  };

  explicit HangDetector(const ClusterOptions& options) : options_(options) {}

  // `job` covers all members. `stopping` is for how long the job has been stopping, if it is.
  Verdict judge(std::span<const WorkerSample> workers, Activities job, Duration stopping);

  Activities activities() const { return activities_; }

 private:
  // How long a condition has held without progress.
  struct Stall {
    Duration length, longest_before;
    bool was_reported = false;

    void end();
    // True once, when the stall has become much longer than all earlier ones.
    bool becomes_unusual();
  };
  struct Worker {
    uint64_t progress = 0;
    Stall holds_up;  // it was busy while another worker waited
  };

  const ClusterOptions& options_;
  std::vector<Worker> workers_;
  Stall standstill_;  // all workers of the job were busy, or all waited
  Activities activities_ = 0;
  Duration overdue_;  // for how long the verdicts have had an action
};

}  // namespace hemiola
