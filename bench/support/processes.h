// Real node processes for benchmarks and tests: forks them, connects them over Unix sockets, and
// returns their measurements through shared memory.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/average/replicas/replica.h"
#include "hemiola/core/worker_port.h"
#include "hemiola/table/client.h"

namespace hemiola::bench {

struct Processes {
  uint32_t nodes = 2;
  uint32_t workers = 1;  // on each node
  TableSetup setup;      // the parameter tables that the nodes share
  // If the workers instead average their own copies (replicas) of the model: its tables, and how
  // they are averaged.
  std::vector<TableSpec> replica;
  AverageOptions average;
  std::function<void(WorkerPort&, ReplicaSet&, std::span<double> figures)> work_on_replicas;
  // Each worker runs this if it is set, and otherwise work_on_replicas. It writes its measurements
  // into `figures`, of which each node has 64.
  std::function<void(WorkerPort&, TableSet&, std::span<double> figures)> work;
};

// Returns the figures of each node; empty if a node failed, which stderr explains.
std::vector<std::vector<double>> try_run(const Processes& processes);

// The same, but ends the benchmark if a node fails.
std::vector<std::vector<double>> run(const Processes& processes);

}  // namespace hemiola::bench
