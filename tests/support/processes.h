// Forks the nodes of a job for tests, and connects them over Unix sockets.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/average/replicas/replica.h"
#include "hemiola/core/worker_port.h"
#include "hemiola/table/client.h"

namespace hemiola::test {

struct Processes {
  uint32_t nodes = 2;
  uint32_t workers = 1;  // per node
  TableSetup setup;
  std::vector<TableSpec> replica;
  AverageOptions average;
  // Each worker runs `work_on_replicas` if `replica` is not empty, and otherwise `work`. `figures`
  // has room for 64 measurements, and the workers of a node share it.
  std::function<void(WorkerPort&, ReplicaSet&, std::span<double> figures)> work_on_replicas;
  std::function<void(WorkerPort&, TableSet&, std::span<double> figures)> work;
};

// Returns each node's `figures`. If a node fails, it prints the reason and the result is empty.
std::vector<std::vector<double>> run_processes(const Processes& processes);

}  // namespace hemiola::test
