#include "hemiola/train/simulate.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "data/files/thread_runner.h"
#include "hemiola/cluster/state_machine.h"
#include "hemiola/core/check.h"
#include "hemiola/core/random.h"
#include "hemiola/sim/world.h"
#include "hemiola/train/codec_speeds.h"
#include "hemiola/train/node_life.h"
#include "hemiola/train/report.h"
#include "hemiola/train/run_node.h"
#include "hemiola/train/run_settings.h"
#include "hemiola/train/state_options.h"

namespace hemiola {
namespace {

void require_node(const Job& job, uint32_t node, const std::string& flag) {
  if (node < job.cluster.nodes) return;
  throw Error(flag + " names node " + std::to_string(node) + ", but the nodes are 0 to " +
              std::to_string(job.cluster.nodes - 1));
}

// A --kill or --restart of the command line.
struct NodeFault {
  Duration time;
  uint32_t node;
  bool kills;

  std::string flag() const { return kills ? "--kill" : "--restart"; }
};

// In order of time. At equal times a restart comes first, so it needs an earlier kill.
std::vector<NodeFault> node_faults(const Flags& flags) {
  std::vector<NodeFault> faults;
  for (const auto& [node, time] : flags.restarts) faults.push_back({time, node, false});
  for (const auto& [node, time] : flags.kills) faults.push_back({time, node, true});
  std::ranges::stable_sort(faults, {}, [](const NodeFault& fault) { return fault.time.ns; });
  return faults;
}

void inject_faults(const Job& job, const Flags& flags, sim::World& world) {
  std::vector<bool> alive(job.cluster.nodes, true);
  for (const NodeFault& fault : node_faults(flags)) {
    require_node(job, fault.node, fault.flag());
    if (alive[fault.node] != fault.kills) {
      throw Error(fault.flag() + " names node " + std::to_string(fault.node) +
                  (fault.kills ? ", which is dead then; add --restart with an earlier time"
                               : ", which is alive then; add --kill with an earlier time"));
    }
    alive[fault.node] = !fault.kills;
    const Instant at = Instant{} + fault.time;
    const NodeId node{fault.node};
    world.inject(fault.kills ? sim::kill(at, node) : sim::restart(at, node));
  }
}

// A job begins only when all its nodes have met. So one that dies before is started again, as the
// launcher would do. Adds such nodes to `restarted`.
void restart_unmet(sim::World& world, const Flags& flags, std::set<uint32_t>& restarted) {
  if (world.membership_in_store().generation > Generation{0}) return;
  for (const auto& kill : flags.kills) {
    const NodeId node{kill.first};
    if (world.alive(node)) continue;
    world.inject(sim::restart(world.now(), node));
    restarted.insert(node.value);
  }
}

// Whoever asks for a fault takes the result for that of a run with this fault.
void warn_of_faults_without_effect(const Job& job, const Flags& flags, const sim::World& world,
                                   const sim::Outcome& outcome, const std::set<uint32_t>& restarted,
                                   Progress& progress) {
  for (const uint32_t node : restarted) {
    progress.log(Level::warning,
                 "--kill hit node " + std::to_string(node) +
                     " before all nodes had met, so it was started again at once, as the launcher "
                     "would do; choose a later time to lose it during training");
  }
  for (const NodeFault& fault : node_faults(flags)) {
    if (Instant{} + fault.time <= outcome.end) continue;
    progress.log(Level::warning, fault.flag() + " of node " + std::to_string(fault.node) +
                                     " had no effect, because the job ended before, after " +
                                     std::to_string(outcome.end.ns / 1000) + "us");
  }
  const bool stayed =
      !job.survives() || world.membership_in_store().has(NodeId{flags.throwing_node});
  if (outcome.over.ok && stayed) warn_of_unreached_throw(flags, progress);
}

sim::WorldOptions world_options(const Job& job, const Flags& flags, Progress& progress) {
  sim::WorldOptions options;
  options.seed = job.seed;
  options.network.latency = flags.latency;
  options.network.jitter = flags.jitter;
  options.network.nic_bytes_per_second = flags.bandwidth_bytes_per_second;
  // Packing rows, the socket, and merging them: as measured by bench/scaling/second_machine.py.
  if (job.sync.rotates() || job.sync.average.rule.merges()) options.loop_ns_per_byte = 1;
  options.computer.spread = flags.spread;
  std::set<uint32_t> slowed;
  for (const auto& [node, times] : flags.slow_nodes) {
    require_node(job, node, "--slow-node");
    if (!slowed.insert(node).second) {
      throw Error("--slow-node names node " + std::to_string(node) + " twice; name it once");
    }
    auto& speeds = options.computer.speeds;
    speeds.resize(std::max<size_t>(speeds.size(), node + 1), 1.0);
    speeds[node] = 1 / times;
  }
  options.log = [&progress](Instant, NodeId, Level level, std::string_view line) {
    progress.log(level, line);
  };
  return options;
}

// Shows the bottleneck: the share of the time in which nodes' loops and network cards were busy, as
// a mean and for the busiest node.
std::string busy_text(const sim::World& world, Duration span) {
  const auto nodes = static_cast<uint32_t>(world.nodes());
  std::string text;
  const auto add = [&](const char* what, const auto& busy) {
    double sum = 0;
    uint32_t most = 0;
    for (uint32_t n = 0; n < nodes; ++n) {
      sum += busy(NodeId{n}).seconds();
      if (busy(NodeId{n}) > busy(NodeId{most})) most = n;
    }
    char line[128];
    std::snprintf(line, sizeof line, "%s%s %.0f %% of the time, node %u %.0f %%",
                  text.empty() ? "" : "; ", what, 100 * sum / nodes / span.seconds(), most,
                  100 * busy(NodeId{most}).seconds() / span.seconds());
    text += line;
  };
  add("loops were busy", [&](NodeId n) { return world.counters(n).loop_busy; });
  add("network cards sent", [&](NodeId n) { return world.network().sending(n); });
  add("received", [&](NodeId n) { return world.network().receiving(n); });
  return text + "\n";
}

}  // namespace

ClusterOptions simulated_cluster(const Job& job, uint32_t self, uint64_t instance) {
  ClusterOptions options = job.cluster;
  options.self = NodeId{self};
  options.address = "sim:" + std::to_string(self);
  options.rendezvous = "sim:0";
  options.instance = instance;
  options.goes_on = job.survives();
  options.on_silence = options.goes_on ? OnSilence::remove : OnSilence::wait;
  options.keeper = options.goes_on ? MembershipStorage::store : MembershipStorage::leader;
  options.most_nodes = job.most_nodes();
  return options;
}

JobOver simulate(const Job& job, const Flags& flags, Progress& progress) {
  HEMIOLA_CHECK(flags.ns_per_example > 0);
  const auto begun = std::chrono::steady_clock::now();
  const LoadedTask loaded = load_task(job, in_order);
  const std::chrono::duration<double> load = std::chrono::steady_clock::now() - begun;
  progress.text(loaded.description + "\n" + sharing_text(job, loaded, false));

  RunSettings settings = run_settings(job, flags, loaded);
  settings.cost.ns_per_example = flags.ns_per_example;
  Report report(job, loaded, flags, "sim", load.count(), progress);
  const Sampling sampling = sampling_of(job, *loaded.task);
  std::vector<std::unique_ptr<NodeLife>> lives;
  sim::WorldOptions in_world = world_options(job, flags, progress);
  in_world.membership_store = job.survives();
  std::optional<sim::World> world;
  const auto born = [&](NodeId node) {
    lives.push_back(
        std::make_unique<NodeLife>(job, loaded, settings, sampling, node, modelled_codec_speeds()));
    NodeLife& life = *lives.back();
    life.out = flags.out;
    life.listener = [&report] { return &report; };
    life.counters = [&world, node] {
      const sim::NodeCounters& c = world->counters(node);
      return NodeCounters{c.bytes_sent, c.messages_sent, 0};
    };
    auto core = std::make_unique<NodeCore>(node);
    ClusterOptions cluster = simulated_cluster(job, node.value, lives.size());
    cluster.state_machines = NodeLife::state_machines(job);
    core->add(StateMachineId::cluster, std::make_unique<ClusterStateMachine>(cluster));
    life.live_in(*core);
    return std::pair(std::move(core), [&life](WorkerPort& port) { life.run(port); });
  };
  in_world.reborn = born;
  std::set<uint32_t> restarted;
  if (job.survives()) in_world.after_event = [&] { restart_unmet(*world, flags, restarted); };
  world.emplace(std::move(in_world));
  for (uint32_t n = 0; n < job.cluster.nodes; ++n) {
    auto [core, work] = born(NodeId{n});
    world->add_node(std::move(core), work);
  }
  inject_faults(job, flags, *world);
  const sim::Outcome outcome = world->run();
  if (!outcome.finished) return {false, "the simulation came to a halt: " + outcome.stuck_reason};
  warn_of_faults_without_effect(job, flags, *world, outcome, restarted, progress);
  if (job.cluster.nodes > 1) progress.text(busy_text(*world, outcome.end - Instant{}));
  if (outcome.over.ok || report.has_result()) {
    report.publish();
    report.print_result();
  }
  return outcome_of(outcome.over, Concluded::not_yet);
}

}  // namespace hemiola
