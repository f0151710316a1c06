// Adds to the cluster state machine what only real jobs need. It adapts the limits of silence to
// the model, and calls `on_blocked` when failed nodes cannot be removed, for lack of the store or
// of a quorum.
#pragma once

#include <condition_variable>
#include <functional>
#include <mutex>
#include <stop_token>

#include "hemiola/cluster/state_machine.h"
#include "hemiola/events.h"

namespace hemiola::runtime {

class WatchedCluster final : public ClusterStateMachine {
 public:
  // `events` must outlive this.
  WatchedCluster(const ClusterOptions& options, EventStream& events)
      : ClusterStateMachine(options),
        min_nodes_(std::max(options.min_nodes, 1u)),
        events_(events) {}

  void on(Event& event, Instant now, Outbox& out) override;
  // Blocks another thread until the store has answered, and returns its latest answer.
  Membership wait_for_store(const std::stop_token& stop);

  std::function<void(BlockedJob)> on_blocked;  // called in the event loop's thread
  // Set this, `averaged_values` and `state_bytes` before the event Prepared.
  bool has_only_exact_steps = false;
  // The floats in this node's replicas. Each 2^24 allow one more second of silence.
  uint64_t averaged_values = 0;
  // Emit StopRequested at the next request to stop. The signal thread must not: a listener could
  // block it, and a second signal would then not end the process.
  bool reports_stop_request = false;
  double state_bytes = 0;                           // that a new node has to receive
  std::function<void(const JobOver&)> before_exit;  // of a process whose program hangs
  std::function<void(const std::string& reason)> on_standby;
  std::function<uint32_t()> count_restored_routes = [] { return 0u; };

 private:
  void report_standby(const std::string& reason) override { on_standby(reason); }
  uint32_t restored_routes() const override { return count_restored_routes(); }
  void report_stall(const std::string& line, Outbox& out) override;
  void abandon_program(const JobOver& over) override;
  void update_replacement_time();

  const uint32_t min_nodes_;
  EventStream& events_;
  double start_seconds_ = 0;
  std::vector<Member> current_members_;
  std::mutex stored_mutex_;
  std::condition_variable_any stored_changed_;
  std::optional<Membership> stored_;
};

}  // namespace hemiola::runtime
