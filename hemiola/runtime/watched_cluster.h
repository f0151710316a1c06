// The cluster state machine of a real node, with two additions that the simulator does not need: it
// reports a straggler that makes the other nodes wait, and it asks for an emergency checkpoint
// (emergency_checkpoint.h) when the node is cut off from the job.
#pragma once

#include <atomic>
#include <functional>
#include <vector>

#include "hemiola/cluster/state_machine.h"
#include "hemiola/core/worker_port.h"
#include "hemiola/events.h"
#include "hemiola/report/stalls.h"

namespace hemiola::runtime {

class WatchedCluster final : public ClusterStateMachine {
 public:
  WatchedCluster(const ClusterOptions& options, EventStream& events)
      : ClusterStateMachine(options),
        beat_(options.heartbeat),
        events_(events),
        waits_(options.workers) {}

  void on(Event& event, Instant now, Outbox& out) override;
  // In a worker's thread: runs `worker` on a port that measures how long it waits.
  void run(WorkerPort& port, const std::function<void(WorkerPort&)>& worker);

  std::function<void(Stranded)> stranded;  // the event loop calls it when the node is cut off
  std::atomic<bool> names_stalls{true};

 private:
  // One number, so that the loop reads it whole: twice the nanoseconds that a worker has waited.
  // While it waits the number is odd, and the time at which that began is subtracted.
  struct alignas(64) Wait {
    std::atomic<int64_t> twice{0};
  };
  class Port;

  void look(Instant now);

  const Duration beat_;
  EventStream& events_;
  std::vector<Wait> waits_;  // by worker
  Instant looked_;
  Duration seen_, counted_;  // of the mean wait
  StragglerDetector stalls_;
};

}  // namespace hemiola::runtime
