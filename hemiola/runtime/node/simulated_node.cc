#include "hemiola/runtime/node/simulated_node.h"

#include <utility>

namespace hemiola::runtime {
namespace {

// The simulator can only ask single nodes to leave. Once Config::stop is requested, such a request
// is meant for the whole job.
class StoppableCluster final : public ClusterStateMachine {
 public:
  StoppableCluster(const ClusterOptions& options, std::stop_token stop)
      : ClusterStateMachine(options), stop_(std::move(stop)) {}

  void on(Event& event, Instant now, Outbox& out) override {
    auto* asked = std::get_if<LeaveAsked>(&event);
    if (asked && stop_.stop_requested()) asked->whole_job = true;
    ClusterStateMachine::on(event, now, out);
  }

 private:
  const std::stop_token stop_;
};

std::optional<record::NodeRecorder::Options> recording_with(std::function<Instant()> now) {
  if (!now) return std::nullopt;
  return record::NodeRecorder::Options{.process = {.uses_network = true}, .now = std::move(now)};
}

}  // namespace

ClusterOptions simulated_cluster(const EngineConfig& config, NodeId self, uint64_t instance) {
  ClusterOptions options = cluster_options(config, self, instance);
  options.address = "sim:" + std::to_string(self.value);
  options.rendezvous = "sim:0";
  options.on_silence = options.survives_failures ? OnSilence::remove : OnSilence::wait;
  return options;
}

SimulatedNode::SimulatedNode(const NodeSetup& setup, std::function<void(Run&)> work,
                             Options options)
    : work_(std::move(work)),
      node_(setup, options.cluster.self,
            {.simulated = true,
             .ready = [](const std::exception*) {},
             .counters = std::move(options.counters),
             .recording = recording_with(std::move(options.now))}),
      core_(std::make_unique<NodeCore>(options.cluster.self)) {
  try {
    for (const auto& worker : node_.workers()) {
      worker->slot.start_simulated([this, &worker] { worker->run_program(work_); });
      if (worker->failure) std::rethrow_exception(worker->failure);
    }
    options.cluster.job_summary += node_.declared().text();
    options.cluster.state_machines = node_.declared().state_machines();
    auto cluster = std::make_unique<StoppableCluster>(options.cluster, setup.config.stop);
    node_.transfer_with(*core_, options.cluster.instance, options.transfer);
    node_.attach(*core_, *cluster, std::move(options.attachment));
    core_->add(StateMachineId::cluster, std::move(cluster));
    node_.record_with(*core_, options.record_sabotage);
  } catch (...) {
    node_.close({.reason = "the node could not start"});
    throw;
  }
}

SimulatedNode::~SimulatedNode() { node_.close({.reason = "the simulation has ended"}); }

}  // namespace hemiola::runtime
