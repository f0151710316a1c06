// Notices that this node's program hangs. The event loop keeps sending heartbeats then, so the
// failure detector sees nothing.
//
// Each node judges only itself, so the leader is no special case. With every heartbeat it samples
// its workers, and learns through the leader what the others do. Time is counted in samples, so it
// does not pass while the process is suspended.
//
// A program may hold up the others for a multiple of the longest time that its kind of work has
// taken on any node. If that was too little, the next program gets twice as long.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "hemiola/cluster/options.h"

namespace hemiola {

struct WorkerSample {
  enum class State : uint8_t {
    // Each of these has a limit of its own.
    micro_batch,  // or a block
    evaluation,   // of a block
    update,       // any other code of the program
    download,     // of a sum from a device
    loading,      // a new process gets to the job's position, and loads the state
    // These may take as long as ClusterOptions::hang_limit, because another node would need as
    // long.
    writing,  // the writer's code outside its micro-batches, and once()
    saving,

    waiting
  };
  uint64_t progress = 0;  // changes with every step and call
  State state = State::waiting;
  bool evaluates = false;  // in any loop over blocks that does not train
};

// A set of what some workers have done since the previous sample. Those without progress have
// waited for others, been busy, or done work for the whole job, such as saving.
using Activities = uint8_t;
inline constexpr Activities kProgressing = 1, kWaiting = 2, kBusy = 4, kServing = 8;
inline constexpr Activities kLacksModel = 16;      // of a node
inline constexpr Activities kHasWaitingNode = 32;  // of the leader

// For how long a node may hold up a job that is stopping, and how long it then has to leave.
inline constexpr Duration kStopGrace = seconds(10);

// They only grow, and spread with the heartbeats.
struct HangLimits {
  static constexpr uint32_t kLeastSeconds = 60;
  static constexpr uint32_t kFactor = 5;

  // By WorkerSample::State. A single block may be a whole evaluation, so until one has ended there
  // is no limit, which 0 stands for.
  using ByWork = std::array<uint32_t, 5>;
  ByWork measured = {kLeastSeconds, 0, kLeastSeconds, kLeastSeconds, kLeastSeconds};
  // These apply only to work that begins later, because the nodes of a machine hang together.
  ByWork doubled = {};

  void merge(const HangLimits& other);
};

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
  struct Job {
    Activities activities = 0;  // of all members
    Duration stopping = {};     // for how long it has been stopping, if it is
    // Without this node it would have to stop, so only ClusterOptions::hang_limit applies.
    bool needs_node = false;
    // This node's disk hangs, and another machine could write or save in its place.
    bool has_better_disk = false;
  };

  explicit HangDetector(const ClusterOptions& options) : options_(options) {}

  Verdict judge(std::span<const WorkerSample> workers, Job job);

  Activities activities() const { return activities_; }
  Duration limit_of(WorkerSample::State work) const;  // before any doubling
  HangLimits limits;
  // Of this process. It may compile again, for a micro-batch of a new shape, and gets twice as long
  // for that. The time may also have gone into loading data, so it says nothing about other nodes.
  Duration warm_up;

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
    WorkerSample sample;
    Duration unchanged;  // for how long that has been its sample
    Stall holds_up;      // it was busy while another worker waited
    bool is_hung = false;
    HangLimits::ByWork doubled_limits = {};  // when the sample last changed
  };

  Duration limit_of(const Worker& worker) const;
  void judge_busy(Worker& worker, Job job, Verdict& verdict);
  void judge_standstill(Activities job, Verdict& verdict);

  const ClusterOptions& options_;
  std::vector<Worker> workers_;
  Stall standstill_;  // all workers of the job were busy, or all waited
  Activities activities_ = 0;
  Duration overdue_;  // for how long the verdicts have had an action
};

}  // namespace hemiola
