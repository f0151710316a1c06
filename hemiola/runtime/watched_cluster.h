// Extends the cluster state machine, which tracks the job's members, with two things that real runs
// need and simulated ones do not.
//
// It measures how long this node's workers wait for other nodes. Heartbeats distribute these times,
// and the node for which the others keep waiting is reported as a straggler. If all of them keep
// waiting, the run is reported as bound by communication. It also calls
// `on_blocked` when the job cannot continue, so that the node can write an emergency checkpoint.
#pragma once

#include <atomic>
#include <functional>
#include <vector>

#include "hemiola/cluster/state_machine.h"
#include "hemiola/core/worker_port.h"
#include "hemiola/events.h"
#include "hemiola/report/communication.h"
#include "hemiola/report/stalls.h"

namespace hemiola::runtime {

class WatchedCluster final : public ClusterStateMachine {
 public:
  WatchedCluster(const ClusterOptions& options, EventStream& events)
      : ClusterStateMachine(options),
        heartbeat_(options.heartbeat),
        events_(events),
        waits_(options.workers) {}

  void on(Event& event, Instant now, Outbox& out) override;
  // Runs `worker` with a wrapper of `port`, its connection to the event loop, that measures how
  // long it waits. Call it in the worker's thread.
  void run(WorkerPort& port, const std::function<void(WorkerPort&)>& worker);

  std::function<void(BlockedJob)> on_blocked;  // called in the event loop's thread
  std::atomic<bool> reports_stragglers{true};
  // These two describe the model, and must be set before the event Prepared is posted.
  SharingOfModel sharing;        // for the advice
  uint64_t averaged_values = 0;  // floats in the replicas of this node
  // Whether this class emits the event StopRequested at the next request to stop the job. The
  // thread that receives signals must not emit it, because a listener may block, and a second
  // signal must still end the process.
  bool reports_stop_request = false;

 private:
  // A worker's total waiting time, encoded in one number so that the event loop can read it
  // atomically. Between waits it is 2 * total nanoseconds. During a wait it is
  // 2 * (total - start of the wait) + 1, so a reader that finds it odd adds the current time.
  struct alignas(64) Wait {
    std::atomic<int64_t> twice{0};
  };
  class Port;

  void sample_waits(Instant now);

  const Duration heartbeat_;
  EventStream& events_;
  std::vector<Wait> waits_;  // by worker
  Instant last_sample_;
  Duration last_mean_;  // the mean waiting time of the workers at the last sample
  Duration counted_;    // the same, without the periods in which this process was suspended
  StragglerDetector stragglers_;
  CommunicationDetector communication_;
};

}  // namespace hemiola::runtime
