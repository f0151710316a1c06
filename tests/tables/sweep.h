// Runs the visibility oracle in a deterministic simulation of a cluster, which the code calls a
// *world*. The oracle (visibility_oracle.h) is a test workload in which workers update shared
// tables (matrices of parameters), and check that every read sees the updates that the
// synchronisation *scheme* promises. Examples of schemes are "bsp" (bulk synchronous) and "ssp(3)"
// (stale synchronous, with a staleness of at most 3). A seed determines the job and its faults, so
// that a test can sweep over many seeds.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "hemiola/sim/world.h"
#include "hemiola/table/state_machine.h"
#include "tests/tables/visibility_oracle.h"

namespace hemiola::oracle {

// A simulated job with a fixed set of nodes, which runs only the parameter server that holds the
// tables. All nodes have the same tables, and all workers run the same function.
struct SimulatedJob {
  using Nodes = std::vector<TableSet*>;  // each node's tables

  uint32_t nodes = 1;
  uint32_t workers_per_node = 1;
  // The options of the tables.
  TableSetup setup;
  // What each worker runs. The arguments are the worker's interface to its node, and that node's
  // tables.
  std::function<void(WorkerPort&, TableSet&)> work;
  // An optional check after each event (a message, a timer or a worker's request), which throws the
  // exception Violation if it fails. Its second argument is the node that has handled the event.
  std::function<void(const Nodes&, NodeId)> after_event;
  std::function<void(const Nodes&)> at_end;  // called if all workers have finished
  // May be empty. It is called for each node after every 16th event, so that a test can inspect the
  // node's tables and its state in the parameter server's protocol.
  std::function<void(const TableSet&, const TableStateMachine&)> sample;
};

struct SimulatedOutcome {
  sim::Outcome world;     // how the simulation has ended
  std::string violation;  // empty: all workers have finished, and nothing was thrown
  uint64_t bytes_sent = 0;
  std::vector<uint64_t> messages_sent;  // by node
};
SimulatedOutcome simulate(const SimulatedJob& job, sim::WorldOptions options);

struct Outcome {
  sim::Outcome world;     // how the simulation has ended
  Ledger ledger;          // the oracle's record of what the workers did
  std::string violation;  // empty: every check has passed
};

// These derive a job for the oracle (Plan) and the options of the simulator from a seed.
// random_plan() has 1 to 4 nodes, tables with the keys 0 to n - 1, and a cache with room for all
// rows of other nodes. varied_plan() is the same job with further options varied by the seed, such
// as a cache of two rows or non-consecutive keys, and with a `placement`, the policy for moving or
// replicating rows. Under "static" each row stays on the node that owns it.
Plan random_plan(uint64_t seed, const std::string& scheme);
Plan varied_plan(uint64_t seed, const std::string& scheme, const std::string& placement = "static");
sim::WorldOptions random_world(uint64_t seed, uint32_t nodes);

// Runs the oracle's job in the simulator.
Outcome run(const Plan& plan, sim::WorldOptions world);

}  // namespace hemiola::oracle
