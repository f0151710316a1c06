#include "tests/tables/sweep.h"

#include <fmt/format.h>

#include "hemiola/sim/random_faults_for_test.h"

namespace hemiola::oracle {
namespace {

// Wraps a node's state machine, and records which node has handled the latest event.
class TrackedMachine : public StateMachine {
 public:
  TrackedMachine(TableSet& tables, NodeId& last_active)
      : machine_(tables), self_(tables.place().self), last_active_(last_active) {}

  void on(Event& event, Instant now, Outbox& out) override {
    last_active_ = self_;
    machine_.on(event, now, out);
  }
  const TableStateMachine& machine() const { return machine_; }

 private:
  TableStateMachine machine_;
  const NodeId self_;
  NodeId& last_active_;
};

}  // namespace

Plan random_plan(uint64_t seed, const std::string& scheme) {
  Random random(mix(seed, 1));
  Plan plan;
  plan.seed = seed;
  plan.nodes = 1 + static_cast<uint32_t>(random.below(4));
  plan.workers_per_node = 1 + static_cast<uint32_t>(random.below(3));
  plan.rows = 1 + static_cast<uint32_t>(random.below(12));
  plan.phases = 1 + static_cast<uint32_t>(random.below(2));
  plan.ticks = 1 + static_cast<uint32_t>(random.below(5));
  const uint64_t tables = 1 + random.below(2);
  for (uint64_t t = 0; t < tables; ++t) {
    TableOptions table;
    table.staleness = parse_staleness(scheme);
    plan.tables.push_back(table);
  }
  return plan;
}

Plan varied_plan(uint64_t seed, const std::string& scheme, const std::string& placement) {
  Plan plan = random_plan(seed, scheme);
  for (TableOptions& table : plan.tables) table.placement = parse_placement(placement);
  plan.variation = random_variation(seed, scheme + placement);
  if (plan.variation.many_nodes == 0) return plan;
  plan.nodes = plan.variation.many_nodes;
  plan.workers_per_node = 1;
  plan.rows *= 3;
  plan.tables.resize(1);
  plan.pushes = 3;
  plan.reads = 1;
  return plan;
}

sim::WorldOptions random_world(uint64_t seed, uint32_t nodes) {
  Random random(mix(seed, 2));
  sim::WorldOptions world;
  world.seed = seed;
  world.stack_bytes = 128 << 10;
  world.network.latency = microseconds(5 + static_cast<int64_t>(random.below(500)));
  world.network.jitter = microseconds(static_cast<int64_t>(random.below(1000)));
  world.network.tail_chance = random.chance(0.5) ? 0.05 : 0;
  world.network.tail = milliseconds(5);
  if (random.chance(0.3)) world.network.nic_bytes_per_second = 1e6;
  for (uint32_t n = 0; n < nodes; ++n) {
    world.computer.speeds.push_back(random.chance(0.3) ? random.uniform(0.1, 1) : 1);
  }
  world.computer.stall_chance = random.chance(0.5) ? 0.05 : 0;
  world.computer.stall = milliseconds(5);
  world.deadline = Instant{seconds(600).ns};
  if (nodes > 1 && random.chance(0.7)) {
    sim::RandomFaultOptions fault_options;
    fault_options.nodes = nodes;
    fault_options.horizon = milliseconds(40);
    fault_options.longest = milliseconds(10);
    world.faults = sim::random_faults(seed, fault_options);
  }
  return world;
}

SimulatedOutcome simulate(const SimulatedJob& job, sim::WorldOptions options) {
  SimulatedOutcome result;
  std::vector<std::unique_ptr<TableSet>> sets;
  SimulatedJob::Nodes nodes;
  std::vector<const TableStateMachine*> machines;
  uint64_t events = 0;
  NodeId last_active;
  options.after_event = [&] {
    if (job.after_event) job.after_event(nodes, last_active);
    if (!job.sample || ++events % 16 != 0) return;
    for (uint32_t n = 0; n < job.nodes; ++n) job.sample(*nodes[n], *machines[n]);
  };
  sim::World world(std::move(options));
  Membership membership{Generation{1}, {}};
  for (uint32_t n = 0; n < job.nodes; ++n) {
    const Place place{NodeId{n}, job.nodes, job.workers_per_node};
    sets.push_back(std::make_unique<TableSet>(job.setup, place));
    TableSet& tables = *sets.back();
    nodes.push_back(&tables);
    auto core = std::make_unique<NodeCore>(NodeId{n});
    auto machine = std::make_unique<TrackedMachine>(tables, last_active);
    machines.push_back(&machine->machine());
    core->add(StateMachineId::table, std::move(machine));
    world.add_node(std::move(core), [&](WorkerPort& port) { job.work(port, tables); });
    membership.members.push_back({NodeId{n}, "", job.workers_per_node, place.first_worker()});
  }
  world.start_without_cluster(membership, true);
  try {
    result.world = world.run();
    if (!result.world.finished) {
      result.violation = "stuck: " + result.world.stuck_reason;
    } else if (job.at_end) {
      job.at_end(nodes);
    }
  } catch (const std::exception& thrown) {
    result.violation = thrown.what();
  }
  for (uint32_t n = 0; n < job.nodes; ++n) {
    result.bytes_sent += world.counters(NodeId{n}).bytes_sent;
    result.messages_sent.push_back(world.counters(NodeId{n}).messages_sent);
  }
  return result;
}

Outcome run(const Plan& plan, sim::WorldOptions options) {
  Outcome result;
  result.ledger.clocks.resize(plan.workers());
  result.ledger.hashes.resize(plan.workers());
  const Expected expected(plan);
  SimulatedJob job;
  job.nodes = plan.nodes;
  job.workers_per_node = plan.workers_per_node;
  job.setup = plan.make_setup();
  job.work = [&](WorkerPort& port, TableSet& tables) {
    work(port, tables, plan, expected, result.ledger);
  };
  SimulatedOutcome outcome = simulate(job, std::move(options));
  result.world = outcome.world;
  if (outcome.violation.empty()) return result;
  result.violation = fmt::format("{} ({} nodes x {} workers, {})", outcome.violation, plan.nodes,
                                 plan.workers_per_node, plan.variation.describe());
  return result;
}

}  // namespace hemiola::oracle
