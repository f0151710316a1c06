// Runs the nodes of a job as real processes, for benchmarks and tests. It forks them, connects them
// over Unix sockets, and returns their measurements through shared memory.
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
  uint32_t workers = 1;  // training threads on each node
  TableSetup setup;      // the parameter tables that the nodes share
  // Alternatively, the workers train their own copies (replicas) of the model and average them.
  // `replica` then lists the model's tables (matrices), and `average` says how they are averaged.
  std::vector<TableSpec> replica;
  AverageOptions average;
  // Each worker runs `work_on_replicas` if `replica` is not empty, and otherwise `work`. The
  // WorkerPort is the worker's interface to its node, and the ReplicaSet or TableSet holds the
  // node's replicas or tables. The function writes its measurements into `figures`, an array of 64
  // numbers that the workers of a node share.
  std::function<void(WorkerPort&, ReplicaSet&, std::span<double> figures)> work_on_replicas;
  std::function<void(WorkerPort&, TableSet&, std::span<double> figures)> work;
};

// Runs the job, and returns the `figures` of each node. If a node fails, the result is empty and
// the reason is printed on stderr.
std::vector<std::vector<double>> try_run(const Processes& processes);

// The same, but exits the process if a node fails.
std::vector<std::vector<double>> run(const Processes& processes);

}  // namespace hemiola::bench
