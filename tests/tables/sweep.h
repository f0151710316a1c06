// Runs the visibility oracle in the simulator. A seed determines the job and its faults.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "hemiola/sim/world.h"
#include "hemiola/table/state_machine.h"
#include "tests/tables/visibility_oracle.h"

namespace hemiola::oracle {

// A job with a fixed membership that runs only the tables.
struct SimulatedJob {
  using Nodes = std::vector<TableSet*>;

  uint32_t nodes = 1;
  uint32_t workers_per_node = 1;
  TableSetup setup;
  std::function<void(WorkerPort&, TableSet&)> work;
  // An optional check, which may throw Violation. It gets the node that has handled the event.
  std::function<void(const Nodes&, NodeId)> after_event;
  std::function<void(const Nodes&)> at_end;  // called if all workers have finished
  // If set, it is called for each node after every 16th event.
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
  Ledger ledger;
  std::string violation;  // empty: every check has passed
};

// random_plan() has 1 to 4 nodes, dense tables and a cache for all rows. varied_plan() is the same
// job with a Variation and a placement.
Plan random_plan(uint64_t seed, const std::string& scheme);
Plan varied_plan(uint64_t seed, const std::string& scheme, const std::string& placement = "static");
sim::WorldOptions random_world(uint64_t seed, uint32_t nodes);

Outcome run(const Plan& plan, sim::WorldOptions world);

}  // namespace hemiola::oracle
