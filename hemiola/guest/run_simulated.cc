#include <list>

#include "hemiola/guest/node.h"
#include "hemiola/guest/run.h"
#include "hemiola/sim/world.h"
#include "hemiola/train/simulate.h"

namespace hemiola {
namespace {

sim::WorldOptions world_for(const Job& job, const Options& options) {
  const Simulation& wanted = options.simulation;
  if (!(wanted.ns_per_example >= 0 && wanted.latency >= 0 && wanted.bytes_per_second > 0) ||
      !std::ranges::all_of(wanted.speeds, [](double speed) { return speed > 0; })) {
    throw Error("a simulation needs times of 0 or more, and speeds above 0");
  }
  sim::WorldOptions world;
  world.seed = job.seed;
  world.membership_store = job.survives();
  world.network.latency = seconds(wanted.latency);
  world.network.jitter = seconds(wanted.latency / 5);
  world.network.nic_bytes_per_second = wanted.bytes_per_second;
  world.computer.speeds = wanted.speeds;
  for (const Simulation::Kill& kill : wanted.kills) {
    const NodeId node{static_cast<uint32_t>(kill.node)};
    if (node.value >= job.cluster.nodes) {
      throw Error("the simulation kills node " + std::to_string(kill.node) +
                  ", but the nodes are 0 to " + std::to_string(job.cluster.nodes - 1));
    }
    const Instant at = Instant{} + seconds(kill.at);
    world.faults.push_back(sim::kill(at, node));
    if (kill.back_after > 0)
      world.faults.push_back(sim::restart(at + seconds(kill.back_after), node));
  }
  world.log = [&options](Instant, NodeId, Level level, std::string_view line) {
    if (level < Level::warning || !options.listener) return;
    options.listener({News::Kind::warning, std::string(line)});
  };
  return world;
}

}  // namespace

Result simulate(const Options& options, const std::function<void(Worker&)>& work) {
  const Job job = guest::job_of(options);
  std::list<guest::Node> nodes;
  std::set<const float*> buffers;
  sim::WorldOptions in_world = world_for(job, options);
  std::function<void(NodeId)> leave;
  in_world.reborn = [&](NodeId id) {
    if (nodes.size() >= job.cluster.nodes) buffers.clear();  // some may be free by now
    guest::Node& node = nodes.emplace_back(job, options, id, work, true);
    node.leave = [&leave, id] { leave(id); };
    for (uint32_t w = 0; w < job.cluster.workers; ++w) node.start(w);
    const ClusterOptions cluster = simulated_cluster(job, id.value, nodes.size());
    return std::pair(node.make_core(cluster, buffers),
                     std::function([&node](WorkerPort& port) { node.serve(port); }));
  };
  std::exception_ptr end;
  try {
    sim::World world(in_world);
    leave = [&](NodeId id) { world.inject(sim::leave(world.now(), id)); };
    for (NodeId id{0}; id.value < job.cluster.nodes; ++id.value) {
      auto [core, serve] = in_world.reborn(id);
      world.add_node(std::move(core), std::move(serve));
    }
    const sim::Outcome outcome = world.run();
    if (!outcome.finished) throw Error("the simulation came to a halt: " + outcome.stuck_reason);
    throw Error(outcome.over.reason.empty() ? "all nodes were killed" : outcome.over.reason);
  } catch (...) {
    end = std::current_exception();
  }
  for (guest::Node& node : nodes) node.end(end);
  for (const guest::Node& node : nodes) {
    if (node.result()) return *node.result();
  }
  for (const guest::Node& node : nodes) {
    if (node.failure()) std::rethrow_exception(node.failure());
  }
  std::rethrow_exception(end);
}

}  // namespace hemiola
