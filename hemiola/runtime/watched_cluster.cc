#include "hemiola/runtime/watched_cluster.h"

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
  if (std::holds_alternative<TimerFired>(event)) look(now);
  ClusterStateMachine::on(event, now, out);
  if (auto is = take_stranded(); is && stranded) stranded(std::move(*is));
}

void WatchedCluster::look(Instant now) {
  int64_t sum = 0;
  for (const Wait& wait : waits_) {
    const int64_t twice = wait.twice;
    sum += (twice >> 1) + (twice & 1) * now.ns;
  }
  const Duration mean = std::max(seen_, Duration{sum / std::ssize(waits_)});
  // A timer that is late shows that this process stood still. That was no waiting for others.
  if (now - looked_ < beat_ + beat_) counted_ = counted_ + (mean - seen_);
  seen_ = mean, looked_ = now;
  set_waited(counted_);
  if (!names_stalls) return;
  if (const auto line = stalls_.look(waited(), now)) events_.text(*line + "\n");
}

}  // namespace hemiola::runtime
