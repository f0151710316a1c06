#include "hemiola/runtime/watched_cluster.h"

#include <utility>

namespace hemiola::runtime {

void WatchedCluster::on(Event& event, Instant now, Outbox& out) {
  if (std::holds_alternative<TimerFired>(event)) sample_waits(now);
  if (const auto* prepared = std::get_if<Prepared>(&event); prepared && prepared->error.empty()) {
    // An averaging scheme copies or compresses a whole replica in one event, and meanwhile the node
    // sends no heartbeat. This rate allows for memory that is touched for the first time.
    constexpr uint64_t kValuesPerSecond = 16 << 20;
    set_busy_allowance(seconds(static_cast<double>(averaged_values / kValuesPerSecond)));
  }
  const bool asked_to_stop = std::holds_alternative<LeaveAsked>(event);
  ClusterStateMachine::on(event, now, out);
  if (asked_to_stop && std::exchange(reports_stop_request, false)) events_.emit(StopRequested{});
  if (auto blocked = take_blocked_job(); blocked && on_blocked) on_blocked(std::move(*blocked));
}

void WatchedCluster::sample_waits(Instant now) {
  const Duration mean = std::max(last_mean_, recorder_.blocked());
  // A late timer means that this process was suspended, which must not count as waiting for others.
  if (now - last_sample_ < heartbeat_ + heartbeat_) counted_ = counted_ + (mean - last_mean_);
  last_mean_ = mean, last_sample_ = now;
  set_waited(counted_);
  if (!reports_stragglers) return;
  if (const auto line = stragglers_.observe(waited(), now)) events_.text(*line + "\n");
  if (const auto share = communication_.observe(waited(), now)) {
    events_.emit(advise_on_communication(*share, sync_method));
  }
}

}  // namespace hemiola::runtime
