#include "tests/runs/table_conditions.h"

#include <fmt/format.h>

#include <list>

#include "hemiola/core/random.h"
#include "hemiola/runtime/node/run_choice.h"
#include "hemiola/runtime/node/simulated_node.h"
#include "hemiola/sim/random_faults_for_test.h"
#include "hemiola/sim/world.h"

namespace hemiola::test {
namespace {

sim::WorldOptions faulty_world(const Config& config) {
  sim::WorldOptions options;
  options.seed = config.seed;
  options.network.latency = seconds(config.simulation.latency);
  options.network.jitter = seconds(config.simulation.jitter);
  options.network.tail_chance = 0.05;
  options.network.tail = milliseconds(5);
  options.computer.speeds = config.simulation.speeds;
  options.computer.spread = config.simulation.spread;
  options.deadline = Instant{seconds(600).ns};
  return options;
}

// The faults begin when training does, and end long before a node would count as failed.
void inject_faults(sim::World& world, const TableConditions& conditions) {
  const sim::RandomFaultOptions fault_options{.nodes = static_cast<uint32_t>(world.nodes()),
                                              .horizon = milliseconds(80),
                                              .longest = milliseconds(10),
                                              .faults_per_node = 4,
                                              .drops = conditions.loses_connections};
  for (sim::Fault fault : sim::random_faults(world.options().seed, fault_options)) {
    fault.at = world.now() + Duration{fault.at.ns};
    world.inject(fault);
  }
  for (const auto& [node, at] : conditions.leaves)
    world.inject(sim::leave(Instant{seconds(at).ns}, NodeId{node}));
}

// hemiola::simulate() cannot disturb links, so this puts the same nodes into a World of its own.
void simulate_with_faults(const Config& config, const TableConditions& conditions,
                          const std::function<void(Run&)>& work) {
  runtime::NodeSetup setup = runtime::setup_of(config);
  runtime::choose_run(setup, /*simulated=*/true);
  std::list<runtime::SimulatedNode> nodes;
  sim::Outcome outcome;
  {
    sim::WorldOptions options = faulty_world(config);
    options.membership_store = setup.settings.survives();
    sim::World world(std::move(options));
    bool started = false;
    for (NodeId id{0}; id.value < setup.settings.nodes(); ++id.value) {
      const ClusterOptions cluster = runtime::simulated_cluster(setup.engine(), id, id.value + 1);
      auto& node = nodes.emplace_back(setup, work, runtime::SimulatedNode::Options{cluster});
      world.add_node(node.take_core(), [&](WorkerPort& port) {
        if (!std::exchange(started, true)) inject_faults(world, conditions);
        node.serve(port);
      });
    }
    outcome = world.run();
  }
  for (runtime::SimulatedNode& node : nodes) node.node().close(outcome.over);
  if (!outcome.finished) throw Error("the job is stuck: " + outcome.stuck_reason);
  if (!outcome.over.ok) throw Error(outcome.over.reason, outcome.over.code);
}

}  // namespace

// The conditions never include lost connections, because those may remove a node together with its
// last pushes, and they restart the clocks. Oracles that count every push by its step cannot check
// such a job.
TableConditions TableConditions::random(uint64_t seed) {
  Random random(seed);
  return {.tiny_cache = random.chance(1.0 / 3),
          .sparse = random.chance(1.0 / 3),
          .faults = random.chance(0.5),
          .loses_connections = false};
}

std::string TableConditions::describe() const {
  return fmt::format("{} cache, {} table, {} faults", tiny_cache ? "tiny" : "large",
                     sparse ? "sparse" : "dense", faults ? "with" : "no");
}

uint64_t TableConditions::key(uint32_t row) const {
  if (!sparse || row == 0) return row;
  return row == 1 ? UINT64_MAX : mix(row);
}

std::vector<float> TableConditions::values(const Table& table, uint32_t rows) const {
  if (!sparse) return table.values();
  std::vector<uint64_t> all_keys;
  for (uint32_t row = 0; row < rows; ++row) all_keys.push_back(key(row));
  const Pulled pulled = table.pull(all_keys);
  std::vector<float> all;
  for (uint32_t row = 0; row < rows; ++row)
    all.insert(all.end(), pulled[row].begin(), pulled[row].end());
  return all;
}

void TableConditions::simulate(Config config, const std::function<void(Run&)>& work) const {
  if (tiny_cache) config.settings.push_back("sync.cache_mb=0");
  if (faults) return simulate_with_faults(config, *this, work);
  HEMIOLA_CHECK(leaves.empty());  // only simulate_with_faults() can make nodes leave
  hemiola::simulate(config, work);
}

}  // namespace hemiola::test
