// A simulated job whose workers average their replicas, which here are plain vectors. Nothing is
// trained: the test defines what a worker does in a step, and checks the results that are returned.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "hemiola/average/state_machine.h"
#include "hemiola/core/random.h"
#include "hemiola/sim/world.h"

namespace hemiola::averaging {

struct Trial {
  uint64_t seed = 1;
  uint32_t nodes = 4;
  uint32_t workers_per_node = 1;
  AverageOptions options;
  std::vector<TableSpec> tables;  // together `floats` numbers, unpadded; empty: one table
  uint32_t floats = 33;           // the length of a replica
  uint32_t passes = 1;            // like epochs
  uint32_t steps = 20;            // of each worker, per pass

  // Changes the worker's replica in a step of the run. Empty: nothing changes.
  std::function<void(WorkerId, uint32_t step, std::span<float>)> change;
  // The duration of a step. Empty: a millisecond.
  std::function<Duration(WorkerId, uint32_t step)> time;
  // The number of steps of each worker per pass, if they differ.
  std::function<uint32_t(WorkerId)> steps_of;

  sim::NetworkModel network;
  Duration start_spread = milliseconds(1);  // workers start within this time
  std::vector<sim::Fault> faults;
  Instant deadline{seconds(1000).ns};
  // Called after each event of a node. May change the messages that it sends, from sends[first] on.
  std::function<void(std::vector<Outbox::Send>&, size_t first)> meddle;
  // Called after each event, with each node's Strategy, which implements the averaging scheme.
  std::function<void(const std::vector<const Strategy*>&)> after_event;

  uint32_t workers() const { return nodes * workers_per_node; }
};

struct Result {
  sim::Outcome outcome;
  // By worker: the final replica, divided by its weight under the scheme pushsum.
  std::vector<std::vector<float>> values;
  std::vector<std::vector<float>> means;        // by pass: the mean replica, as node 0 saw it
  std::vector<double> distances;                // by pass: mean of |replica - mean|^2
  std::vector<std::vector<Instant>> step_ends;  // by worker
  std::vector<DelayHistogram> delays;           // by worker
  // How often the scheme gave each reason for a decision, summed over all nodes.
  std::map<std::string, uint64_t> reasons;
  uint64_t bytes_sent = 0, messages = 0;

  // The mean of element `at` over all workers' replicas.
  double mean(size_t at) const;
  // The largest difference between any worker's numbers and `wanted`.
  double furthest_from(std::span<const double> wanted) const;
};

// Throws the exceptions of workers and checks.
Result run(const Trial& trial);

// Each worker adds random whole numbers to its replica in its first step, and nothing later.
// Returns them by worker.
std::vector<std::vector<float>> scattered_starts(Trial& trial);
std::vector<double> mean_of(const std::vector<std::vector<float>>& vectors);

}  // namespace hemiola::averaging
