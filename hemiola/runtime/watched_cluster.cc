#include "hemiola/runtime/watched_cluster.h"

#include <utility>

namespace hemiola::runtime {

class WatchedCluster::Port final : public WorkerPort {
 public:
  Port(WorkerPort& real, Wait& wait) : real_(real), twice_(wait.twice) {}

  WorkerId worker() const override { return real_.worker(); }
  void post(Call& call) override { real_.post(call); }
  void wait(Call& call) override {
    if (call.is_done()) return real_.wait(call);
    struct Waiting {
      Port& port;
      ~Waiting() { port.twice_ += 2 * port.now().ns - 1; }
    } waiting{*this};
    twice_ += 1 - 2 * now().ns;
    real_.wait(call);
  }
  Instant now() override { return real_.now(); }
  void spend(Duration cost) override { real_.spend(cost); }
  void sleep(Duration time) override { real_.sleep(time); }

 private:
  WorkerPort& real_;
  std::atomic<int64_t>& twice_;
};

void WatchedCluster::run(WorkerPort& port, const std::function<void(WorkerPort&)>& worker) {
  Port measured(port, waits_[port.worker().value % waits_.size()]);
  worker(measured);
}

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
  int64_t sum = 0;
  for (const Wait& wait : waits_) {
    const int64_t twice = wait.twice;
    sum += (twice >> 1) + (twice & 1) * now.ns;
  }
  const Duration mean = std::max(last_mean_, Duration{sum / std::ssize(waits_)});
  // A late timer means that this process was suspended, which must not count as waiting for others.
  if (now - last_sample_ < heartbeat_ + heartbeat_) counted_ = counted_ + (mean - last_mean_);
  last_mean_ = mean, last_sample_ = now;
  set_waited(counted_);
  if (!reports_stragglers) return;
  if (const auto line = stragglers_.observe(waited(), now)) events_.text(*line + "\n");
  if (const auto share = communication_.observe(waited(), now)) {
    events_.emit(advise_on_communication(*share, sharing));
  }
}

}  // namespace hemiola::runtime
