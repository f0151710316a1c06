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

// What a node saves at the end of a run.
struct Checkpoint {
  std::vector<std::vector<float>> rows;  // by worker of the node
  std::vector<float> mean;
  std::map<std::string, uint64_t, std::less<>> counts;
  std::map<std::string, double, std::less<>> numbers;
  std::map<std::string, std::vector<float>, std::less<>> vectors;
};

struct Trial {
  uint64_t seed = 1;
  uint32_t nodes = 4;
  uint32_t workers_per_node = 1;
  AverageOptions options;
  std::vector<TableSpec> tables;  // together `floats` numbers, unpadded; empty: one table
  uint32_t floats = 33;           // the length of a replica
  uint32_t passes = 1;            // like epochs
  uint32_t steps = 20;            // of each worker, per pass
  // Replaces options.chunking by chunks of a few values and a window of 1 to 3, chosen from the
  // seed. A long replica gets longer chunks, so that it has at most 10.
  bool has_tiny_chunks = false;
  bool takes_mean_after_each_pass = true;  // otherwise only after the last
  // By node, from Result::checkpoints. Empty: the run starts from the beginning.
  std::vector<Checkpoint> resumes_from;
  bool resumes_state = true;  // of the strategy, and not only the replicas

  // If it is not 0, the replicas are borrowed, and each consists of this many arrays. The run
  // throws if the engine writes to them while their worker computes, and a read then yields NaN.
  uint32_t borrowed_arrays = 0;
  // The number of statistics in a borrowed replica. They follow the parameters in all vectors
  // below.
  uint32_t statistics = 0;
  // Sets a borrowed replica before the first mean. Empty: all are zeros, and known to be equal.
  std::function<void(WorkerId, std::span<float>)> initialise;
  WorkerId without_model = kNoWorker;  // in the first mean
  // Whether a borrowed replica is NaN also during the call that ends this step.
  std::function<bool(WorkerId, uint32_t step)> is_hidden_in_call;

  // Changes the worker's replica in a step of the run. Empty: nothing changes.
  std::function<void(WorkerId, uint32_t step, std::span<float>)> change;
  // The duration of a step. Empty: a millisecond.
  std::function<Duration(WorkerId, uint32_t step)> time;
  // The number of examples in each step of a worker. Empty: one.
  std::function<uint64_t(WorkerId)> examples_of;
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
  // In bytes. The second is the most on any link, and is meaningful only without faults.
  size_t largest_message = 0, most_in_flight = 0;
  // Of borrowed replicas, by worker: its arrays after each mean, of which the first precedes all
  // steps.
  std::vector<std::vector<std::vector<float>>> after_means;
  std::vector<Checkpoint> checkpoints;  // by node; not of borrowed replicas

  // The mean of element `at` over all workers' replicas.
  double mean(size_t at) const;
  // The largest difference between any worker's numbers and `wanted`.
  double furthest_from(std::span<const double> wanted) const;
};

// For Trial::has_tiny_chunks. It is independent of other choices that depend on the seed.
inline bool one_seed_in_five(uint64_t seed) { return mix(seed, 0x3c) % 5 == 0; }

// Throws the exceptions of workers and checks.
Result run(const Trial& trial);

// Each worker adds random whole numbers to its replica in its first step, and nothing later.
// Returns them by worker.
std::vector<std::vector<float>> scattered_starts(Trial& trial);
std::vector<double> mean_of(const std::vector<std::vector<float>>& vectors);

}  // namespace hemiola::averaging
