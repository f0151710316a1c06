// Runs the visibility oracle in the simulator. The oracle (visibility_oracle.h) is a test workload
// in which workers update shared tables of parameters, and check that every read sees the updates
// that the synchronisation scheme promises. A seed determines the job and its faults, so that tests
// can try many seeds.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "hemiola/sim/world.h"
#include "hemiola/table/state_machine.h"
#include "tests/tables/visibility_oracle.h"

namespace hemiola::oracle {

// A simulated job with a fixed set of nodes, which runs only the protocol of the tables. All nodes
// have the same tables and work.
struct SimulatedJob {
  using Nodes = std::vector<TableSet*>;  // each node's tables

  uint32_t nodes = 1;
  uint32_t workers_per_node = 1;
  TableSetup setup;
  std::function<void(WorkerPort&, TableSet&)> work;
  // An optional check after each event, which throws Violation if it fails. Its second argument is
  // the node that has handled the event.
  std::function<void(const Nodes&, NodeId)> after_event;
  std::function<void(const Nodes&)> at_end;  // called if all workers have finished
  // May be empty. It is called for each node every few events.
  std::function<void(const TableSet&, const TableStateMachine&)> sample;
};

struct SimulatedOutcome {
  sim::Outcome world;
  std::string violation;  // empty: all workers have finished, and nothing was thrown
  uint64_t bytes_sent = 0;
  std::vector<uint64_t> messages_sent;  // by node
};
SimulatedOutcome simulate(const SimulatedJob& job, sim::WorldOptions options);

struct Outcome {
  sim::Outcome world;
  Ledger ledger;          // the oracle's record of what the workers did
  std::string violation;  // empty: every check has passed
};

// These derive a job (Plan) and a simulated environment (world) from a seed. random_plan() has a
// few nodes, dense tables and a large cache. varied_plan() is the same job with further options
// varied by the seed (Variation), and with a `placement`, the policy for moving or replicating
// rows.
Plan random_plan(uint64_t seed, const std::string& scheme);
Plan varied_plan(uint64_t seed, const std::string& scheme, const std::string& placement = "static");
sim::WorldOptions random_world(uint64_t seed, uint32_t nodes);

Outcome run(const Plan& plan, sim::WorldOptions world);

}  // namespace hemiola::oracle
