// Adds to the cluster state machine what only real jobs need. It reports stragglers and
// communication bottlenecks from the waiting times in heartbeats, and calls `on_blocked` when
// failed nodes cannot be removed, for lack of the store or of a quorum.
#pragma once

#include <atomic>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <stop_token>

#include "hemiola/cluster/state_machine.h"
#include "hemiola/events.h"
#include "hemiola/events/communication.h"
#include "hemiola/events/straggler_detector.h"
#include "hemiola/record/node_recorder.h"

namespace hemiola::runtime {

class WatchedCluster final : public ClusterStateMachine {
 public:
  // `events` and `recorder` must outlive this.
  WatchedCluster(const ClusterOptions& options, EventStream& events,
                 const record::NodeRecorder& recorder)
      : ClusterStateMachine(options),
        heartbeat_(options.heartbeat),
        min_nodes_(std::max(options.min_nodes, 1u)),
        events_(events),
        recorder_(recorder) {}

  void on(Event& event, Instant now, Outbox& out) override;
  // Blocks another thread until this node has a membership. Returns no members if it gives up.
  std::vector<Member> wait_for_members(const std::stop_token& stop, Duration limit);

  std::function<void(BlockedJob)> on_blocked;  // called in the event loop's thread
  std::atomic<bool> reports_stragglers{true};
  // Set this, `averaged_values` and `state_bytes` before the event Prepared.
  SyncMethod sync_method;
  // The floats in this node's replicas. Each 2^24 allow one more second of silence.
  uint64_t averaged_values = 0;
  // Emit StopRequested at the next request to stop. The signal thread must not: a listener could
  // block it, and a second signal would then not end the process.
  bool reports_stop_request = false;
  double state_bytes = 0;                           // that a new node has to receive
  std::function<void(const JobOver&)> before_exit;  // of a process whose program hangs
  std::function<void(const std::string& reason)> on_standby;

 private:
  void report_standby(const std::string& reason) override { on_standby(reason); }
  void report_stall(const std::string& line, Outbox& out) override;
  void abandon_program(const JobOver& over) override;
  void note_members(const std::vector<Member>& members);
  void update_replacement_time();
  void update_busy_allowance();
  void sample_waits(Instant now);

  const Duration heartbeat_;
  const uint32_t min_nodes_;
  EventStream& events_;
  const record::NodeRecorder& recorder_;
  double start_seconds_ = 0;
  std::vector<Member> current_members_;
  // In bytes. Each 8 MiB allow one more second of silence.
  uint64_t largest_position_ = 0;
  Instant last_sample_;
  Duration last_mean_;  // the total wait up to the last sample, averaged over this node's workers
  Duration counted_;    // the same, without the periods in which this process was suspended
  StragglerDetector stragglers_;
  CommunicationDetector communication_;
  std::mutex members_mutex_;
  std::condition_variable_any members_changed_;
  std::optional<std::vector<Member>> members_;
};

}  // namespace hemiola::runtime
