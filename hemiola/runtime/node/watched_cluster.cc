#include "hemiola/runtime/node/watched_cluster.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "hemiola/control/this_process.h"
#include "hemiola/core/exit_status.h"

namespace hemiola::runtime {

void WatchedCluster::on(Event& event, Instant now, Outbox& out) {
  if (const auto* prepared = std::get_if<Prepared>(&event); prepared && prepared->error.empty()) {
    // A node sends no heartbeat while it handles an event, and an averaging scheme copies or
    // compresses a whole replica in one. The rate allows for memory that is touched first.
    constexpr uint64_t kValuesPerSecond = 16 << 20;
    const uint64_t whole_seconds = averaged_values / kValuesPerSecond;
    set_busy_allowance(seconds(static_cast<double>(whole_seconds)));
    start_seconds_ = process_age();
    update_replacement_time();
  }
  if (const auto* changed = std::get_if<MembershipChanged>(std::get_if<Notice>(&event))) {
    current_members_ = changed->membership.members;
    update_replacement_time();
  }
  if (const auto* stored = std::get_if<MembershipStored>(&event)) {
    const std::lock_guard lock(stored_mutex_);
    stored_ = stored->membership;
    stored_changed_.notify_all();
  }
  const bool asked_to_stop = std::holds_alternative<LeaveAsked>(event);
  ClusterStateMachine::on(event, now, out);
  if (asked_to_stop && std::exchange(reports_stop_request, false)) events_.emit(StopRequested{});
  if (auto blocked = take_blocked_job(); blocked && on_blocked) on_blocked(std::move(*blocked));
}

// A replacement would start as slowly as this process has.
void WatchedCluster::update_replacement_time() {
  if (start_seconds_ == 0) return;  // it is not prepared yet
  const ReplacementCost cost{start_seconds_, state_bytes, has_only_exact_steps};
  set_replacement_time(replacement_time(cost, current_members_, min_nodes_));
}

Membership WatchedCluster::wait_for_store(const std::stop_token& stop) {
  std::unique_lock lock(stored_mutex_);
  stored_changed_.wait(lock, stop, [this] { return stored_.has_value(); });
  return stored_.value_or(Membership{});
}

void WatchedCluster::report_stall(const std::string& line, Outbox&) {
  events_.log(Level::warning, line);
  request_stack_trace();
}

void WatchedCluster::abandon_program(const JobOver& over) {
  before_exit(over);
  std::_Exit(exit_status(over));
}

}  // namespace hemiola::runtime
