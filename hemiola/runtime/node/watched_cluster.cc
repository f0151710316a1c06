#include "hemiola/runtime/node/watched_cluster.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "hemiola/control/this_process.h"
#include "hemiola/core/exit_status.h"

namespace hemiola::runtime {
namespace {

uint64_t position_bytes_in(const Event& event) {
  const auto* posted = std::get_if<CallPosted>(&event);
  if (!posted || static_cast<const ClusterCall*>(posted->call)->op != ClusterOp::set_position)
    return 0;
  return static_cast<const SetPosition*>(posted->call)->position.size();
}

}  // namespace

void WatchedCluster::on(Event& event, Instant now, Outbox& out) {
  if (const auto* prepared = std::get_if<Prepared>(&event); prepared && prepared->error.empty()) {
    update_busy_allowance();
    start_seconds_ = process_age();
    update_replacement_time();
  }
  if (const uint64_t bytes = position_bytes_in(event); bytes > largest_position_) {
    largest_position_ = bytes;
    update_busy_allowance();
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

// A node sends no heartbeat while it handles an event. An averaging scheme copies or compresses a
// whole replica in one event, and the program's state is copied several times on its way into the
// progress log. These rates allow for memory that is touched for the first time.
void WatchedCluster::update_busy_allowance() {
  constexpr uint64_t kValuesPerSecond = 16 << 20, kStateBytesPerSecond = 8 << 20;
  const uint64_t whole_seconds =
      averaged_values / kValuesPerSecond + largest_position_ / kStateBytesPerSecond;
  set_busy_allowance(seconds(static_cast<double>(whole_seconds)));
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
