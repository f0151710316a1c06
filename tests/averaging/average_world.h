// A simulated job whose workers average their replicas, which here are plain vectors. Nothing is
// trained: the test defines what a worker does in a step, and checks the Result that run() returns.
//
// The *scheme* is the method of averaging, such as all-reduce or gossip, and a Strategy implements
// it. The *engine* is the library under test. A *pass* is a series of steps, like an epoch. After a
// pass the workers *take a mean*: they compute the exact mean of all replicas. Replicas normally
// live in the engine's memory. A *borrowed* replica stays in arrays of the worker's own code, which
// the engine may touch only while the worker is blocked in a call to it.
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

// What a node saves at the end of a simulated job, which is also called a run.
struct Checkpoint {
  // The replica of each worker of the node.
  std::vector<std::vector<float>> rows;
  std::vector<float> mean;  // the mean replica
  // The state of the Strategy: its integers, real numbers and vectors, by name.
  std::map<std::string, uint64_t, std::less<>> counts;
  std::map<std::string, double, std::less<>> numbers;
  std::map<std::string, std::vector<float>, std::less<>> vectors;
};

// Describes one simulated job; the argument of run().
struct Trial {
  uint64_t seed = 1;
  uint32_t nodes = 4;
  uint32_t workers_per_node = 1;
  AverageOptions options;  // the scheme and its settings
  // The matrices of which a replica consists. Together they must have `floats` numbers, and their
  // rows must have a length that the engine does not pad for alignment, such as one below 15 or a
  // multiple of 16. If this is empty, a replica is a single matrix.
  std::vector<TableSpec> tables;
  uint32_t floats = 33;  // the length of a replica
  uint32_t passes = 1;   // like epochs
  uint32_t steps = 20;   // of each worker, per pass
  // Replicas are sent in chunks (options.chunking). If this is set, a chunk has only 1 to 7 values,
  // and only 1 to 3 chunks may be in flight on a link; both are chosen from the seed. Chunks are
  // made longer if a replica would otherwise have more than 10 of them.
  bool has_tiny_chunks = false;
  bool takes_mean_after_each_pass = true;  // otherwise only after the last
  // The checkpoint of each node, from the Result of an earlier run. Empty: the run starts from the
  // beginning.
  std::vector<Checkpoint> resumes_from;
  // Whether the state of the Strategy is restored too, and not only the replicas.
  bool resumes_state = true;

  // If it is not 0, the replicas are borrowed, and each consists of this many arrays. run() throws
  // if the engine writes to them while their worker computes. In about half of the steps they are
  // filled with NaN while it computes, so that a read by the engine spoils the results.
  uint32_t borrowed_arrays = 0;
  // The number of values in a borrowed replica that are not trained, like the running statistics of
  // batch normalisation. They follow the parameters in the spans that `initialise` and `apply_step`
  // get, and in Result::after_means.
  uint32_t statistics = 0;
  // Sets the initial values of a borrowed replica. Such replicas take their first mean before any
  // step. If this is empty, all values are zero, and the engine is told that the replicas are
  // equal.
  std::function<void(WorkerId, std::span<float>)> initialise;
  // A worker whose borrowed replica does not count in the first mean, as if it had just joined.
  WorkerId worker_without_model = kNoWorker;
  // A worker reports the end of each step by a call to the engine. If this returns true, its
  // borrowed replica is filled with NaN during that call, and the engine must not write to it.
  std::function<bool(WorkerId, uint32_t step)> is_hidden_in_call;

  // Changes the worker's replica in a step. `step` counts over all passes. Empty: nothing changes.
  std::function<void(WorkerId, uint32_t step, std::span<float>)> apply_step;
  // If this is empty, each step takes a millisecond.
  std::function<Duration(WorkerId, uint32_t step)> step_duration;
  // The number of examples in each step of a worker. Empty: one.
  std::function<uint64_t(WorkerId)> examples_of;
  // The number of steps of each worker per pass, if they differ.
  std::function<uint32_t(WorkerId)> steps_of;

  sim::NetworkModel network;                // the properties of the simulated links
  Duration start_spread = milliseconds(1);  // workers start within this time
  // The faults to inject, such as a broken link or a suspended node.
  std::vector<sim::Fault> faults;
  Instant deadline{seconds(1000).ns};  // the simulation stops at this time, finished or not
  // Called after each event (a message, a timer or a worker's call) that a node handles. May change
  // the messages that it sends, from sends[first] on.
  std::function<void(std::vector<Outbox::Send>&, size_t first)> alter_messages;
  // Called after each event, with each node's Strategy. With borrowed replicas the calls begin
  // after the first mean.
  std::function<void(const std::vector<const Strategy*>&)> after_event;

  uint32_t workers() const { return nodes * workers_per_node; }
};

struct Result {
  sim::Outcome outcome;  // how the simulation has ended
  // By worker: the final replica.
  std::vector<std::vector<float>> values;
  std::vector<std::vector<float>> means;        // each mean taken after a pass, as node 0 saw it
  std::vector<double> distances;                // by pass: mean of |replica - mean|^2
  std::vector<std::vector<Instant>> step_ends;  // by worker
  // By worker: a histogram of how many times averaging changed its replica during one of its steps.
  std::vector<DelayHistogram> delays;
  // The number of averaging rounds, summed over all nodes. The key says why a round stopped waiting
  // for more workers, such as "all that had work left were ready". A worker is *ready* when it has
  // finished computing and waits to average.
  std::map<std::string, uint64_t> reasons;
  uint64_t bytes_sent = 0, messages = 0;
  // In bytes. `max_in_flight` is the peak on any one connection, and is meaningful only without
  // faults.
  size_t largest_message = 0, max_in_flight = 0;
  // Only if replicas are borrowed. By worker: its replica after each mean. The first mean is taken
  // before any step.
  std::vector<std::vector<std::vector<float>>> after_means;
  std::vector<Checkpoint> checkpoints;  // by node; not filled in if replicas are borrowed

  // The mean of element `at` over all workers' final replicas.
  double mean(size_t at) const;
  // The largest difference between an element of any final replica and that element of `wanted`.
  double max_distance_from(std::span<const double> wanted) const;
};

// True for a fifth of the seeds; tests set Trial::has_tiny_chunks from it. It is independent of
// other choices that depend on the seed.
inline bool one_seed_in_five(uint64_t seed) { return mix(seed, 0x3c) % 5 == 0; }

// Simulates the job. Exceptions from a worker or from Trial::after_event propagate to the caller.
Result run(const Trial& trial);

// Sets trial.apply_step so that each worker adds random whole numbers to its replica in its first
// step, and nothing later. Returns these numbers by worker.
std::vector<std::vector<float>> set_random_initial_values(Trial& trial);
std::vector<double> mean_of(const std::vector<std::vector<float>>& vectors);

}  // namespace hemiola::averaging
