// Extends the cluster state machine, which tracks the job's members, with two things that real runs
// need and simulated ones do not.
//
// Heartbeats distribute how long each node's workers have been blocked,
// and the node for which the others keep waiting is reported as a straggler. If all of them keep
// waiting, the run is reported as bound by communication. It also calls
// `on_blocked` when the job cannot continue, so that the node can write an emergency checkpoint.
#pragma once

#include <atomic>
#include <functional>

#include "hemiola/cluster/state_machine.h"
#include "hemiola/events.h"
#include "hemiola/record/node_recorder.h"
#include "hemiola/report/communication.h"
#include "hemiola/report/stalls.h"

namespace hemiola::runtime {

class WatchedCluster final : public ClusterStateMachine {
 public:
  // `recorder` measures the workers. It and `events` must outlive this.
  WatchedCluster(const ClusterOptions& options, EventStream& events,
                 const record::NodeRecorder& recorder)
      : ClusterStateMachine(options),
        heartbeat_(options.heartbeat),
        events_(events),
        recorder_(recorder) {}

  void on(Event& event, Instant now, Outbox& out) override;

  std::function<void(BlockedJob)> on_blocked;  // called in the event loop's thread
  std::atomic<bool> reports_stragglers{true};
  // These two describe the model, and must be set before the node reports that it has loaded its
  // data (the event Prepared).
  SharingOfModel sharing;        // how nodes share it, for the tuning hints of a slow run
  uint64_t averaged_values = 0;  // floats in the replicas of this node
  // Whether this class emits the event StopRequested at the next request to stop the job. The
  // thread that receives signals must not emit it, because a listener may block, and a second
  // signal must still end the process.
  bool reports_stop_request = false;

 private:
  void sample_waits(Instant now);

  const Duration heartbeat_;
  EventStream& events_;
  const record::NodeRecorder& recorder_;
  Instant last_sample_;
  Duration last_mean_;  // the mean waiting time of the workers at the last sample
  Duration counted_;    // the same, without the periods in which this process was suspended
  StragglerDetector stragglers_;
  CommunicationDetector communication_;
};

}  // namespace hemiola::runtime
