#include "hemiola/train/run_trial.h"

#include <chrono>
#include <memory>
#include <utility>

#include "hemiola/cluster/state_machine.h"
#include "hemiola/core/check.h"
#include "hemiola/net/node.h"
#include "hemiola/report/early_stopping.h"
#include "hemiola/train/node_life.h"
#include "hemiola/train/run_settings.h"
#include "hemiola/train/state_options.h"

namespace hemiola {
namespace {

class Watch final : public RunListener {
 public:
  Watch(const GoesOn& goes_on, Progress& progress) : goes_on_(goes_on), progress_(progress) {}

  bool wants_live() override {
    const auto now = std::chrono::steady_clock::now();
    if (now - asked_ < std::chrono::milliseconds(10)) return false;
    asked_ = now;
    ask();
    return progress_.wants_live();
  }
  void live(const LiveState& state) override { progress_.live(state); }
  void epoch(const EpochRecord& record) override {
    epochs.push_back(record);
    ask();
  }
  void done_before(const std::vector<EpochRecord>&) override {}
  void finished(const RunTotals&, double) override {}
  void saved(const std::string&, uint64_t) override {}

  std::function<void()> stop;
  std::vector<EpochRecord> epochs;
  bool stopped = false;

 private:
  void ask() {
    if (stopped || goes_on_(epochs)) return;
    stopped = true;
    stop();
  }

  const GoesOn& goes_on_;
  Progress& progress_;
  std::chrono::steady_clock::time_point asked_;
};

std::optional<EpochRecord> result_of(const std::vector<EpochRecord>& epochs, bool keeps_best) {
  std::optional<EpochRecord> result;
  const uint32_t best = keeps_best ? early_stopping_of(epochs).best : 0;
  for (const EpochRecord& e : epochs) {
    if (best > 0 ? e.epoch == best : !e.metrics.empty()) result = e;
  }
  return result;
}

}  // namespace

TrialRun run_trial(const Job& job, const LoadedTask& loaded, const GoesOn& goes_on,
                   Progress& progress) {
  HEMIOLA_CHECK(job.most_nodes() == 1 && !job.train.save);
  ClusterOptions cluster = job.cluster;
  cluster.address = cluster.rendezvous = "none";
  cluster.goes_on = false;
  cluster.state_machines = NodeLife::state_machines(job);
  auto core = std::make_unique<NodeCore>(cluster.self);
  core->add(StateMachineId::cluster, std::make_unique<ClusterStateMachine>(cluster));

  Watch watch(goes_on, progress);
  const RunSettings settings = run_settings(job, {}, loaded);
  NodeLife life(job, loaded, settings, sampling_of(job, *loaded.task), cluster.self, {});
  life.listener = [&watch] { return &watch; };
  life.live_in(*core);
  net::Node node({.job = job.name}, net::Listener::none(), std::move(core),
                 [&life](WorkerPort& port) { life.run(port); });
  watch.stop = [&node] { node.stop("it was asked to end"); };
  const JobOver over = node.run();
  const bool fine = over.ok || watch.stopped;
  return {watch.epochs, fine ? result_of(watch.epochs, settings.open) : std::nullopt,
          fine ? "" : over.reason};
}

}  // namespace hemiola
