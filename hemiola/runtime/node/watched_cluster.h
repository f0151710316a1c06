// Extends the cluster state machine, which tracks the nodes of a training job, with two things that
// real jobs need and simulated ones do not.
//
// First, it tells the user why training is slow. Heartbeats say how long each node's workers have
// waited so far for other workers or for messages. The node that waits least is reported as a
// straggler if at least half of the nodes wait longer (straggler_detector.h has the thresholds). If
// all nodes wait for more than half of the time, communication is reported as the bottleneck.
//
// Second, it calls `on_blocked` when the job cannot continue because failed nodes cannot be removed
// from it. That happens if the service that stores the list of nodes, such as etcd, does not
// answer, or if fewer than half of the nodes can be reached. This node can then write an emergency
// checkpoint of what it still has in memory.
#pragma once

#include <atomic>
#include <functional>

#include "hemiola/cluster/state_machine.h"
#include "hemiola/events.h"
#include "hemiola/events/communication.h"
#include "hemiola/events/straggler_detector.h"
#include "hemiola/record/node_recorder.h"

namespace hemiola::runtime {

class WatchedCluster final : public ClusterStateMachine {
 public:
  // `recorder` measures how long the workers wait, and `events` receives the reports for the user.
  // Both must outlive this.
  WatchedCluster(const ClusterOptions& options, EventStream& events,
                 const record::NodeRecorder& recorder)
      : ClusterStateMachine(options),
        heartbeat_(options.heartbeat),
        events_(events),
        recorder_(recorder) {}

  void on(Event& event, Instant now, Outbox& out) override;

  std::function<void(BlockedJob)> on_blocked;  // called in the event loop's thread
  // If false, neither stragglers nor a communication bottleneck are reported.
  std::atomic<bool> reports_stragglers{true};
  // `sync_method` and `averaged_values` must be set before the node reports that it has loaded its
  // data (the event Prepared). `sync_method`, the way in which workers synchronise the model,
  // decides the advice that the user gets if communication is the bottleneck.
  SyncMethod sync_method;
  // The number of floats in this node's replicas (its workers' copies of the model). The node sends
  // no heartbeat while it copies or compresses a replica, so a node may be silent for one more
  // second per 2^24 floats before it counts as failed.
  uint64_t averaged_values = 0;
  // Whether this class emits the event StopRequested at the next request to shut down this node or
  // the job, such as Ctrl-C. The thread that receives signals must not emit it: a listener of
  // `events` could block that thread, and a second signal would then not end the process.
  bool reports_stop_request = false;
  // The floats that a new node has to receive. It is set before the event Prepared.
  uint64_t state_values = 0;
  std::function<void(const JobOver&)> before_exit;  // of a process whose program hangs

 private:
  void report_stall(const std::string& line, Outbox& out) override;
  void abandon_program(const JobOver& over) override;
  void update_busy_allowance();
  void sample_waits(Instant now);

  const Duration heartbeat_;  // the time between two heartbeats
  EventStream& events_;
  const record::NodeRecorder& recorder_;
  // The largest size so far, in bytes, of the saved state from which a replacement process would
  // continue the training program's loops. A node may be silent for one more second per 8 MiB.
  uint64_t largest_restart_points_ = 0;
  Instant last_sample_;
  Duration last_mean_;  // the total wait up to the last sample, averaged over this node's workers
  Duration counted_;    // the same, without the periods in which this process was suspended
  StragglerDetector stragglers_;
  CommunicationDetector communication_;
};

}  // namespace hemiola::runtime
