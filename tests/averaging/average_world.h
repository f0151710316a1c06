// A simulated job whose replicas are plain vectors. Nothing is trained: the test defines what a
// worker does in a step, and checks the Result that run() returns.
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
  // The replica of each worker of the node.
  std::vector<std::vector<float>> rows;
  std::vector<float> mean;
  // The state of the Strategy, by name.
  std::map<std::string, uint64_t, std::less<>> counts;
  std::map<std::string, double, std::less<>> numbers;
  std::map<std::string, std::vector<float>, std::less<>> vectors;
};

struct Trial {
  uint64_t seed = 1;
  uint32_t nodes = 4;
  uint32_t workers_per_node = 1;
  std::vector<uint64_t> machines;  // by node; empty if each has its own
  bool hides_machines = false;     // from the engine, as a negative control
  AverageOptions options;
  // Together they must have `floats` numbers, in rows that need no padding, such as those shorter
  // than 15 or a multiple of 16. Empty: a single table.
  std::vector<TableSpec> tables;
  uint32_t floats = 33;  // the length of a replica
  uint32_t passes = 1;
  uint32_t steps = 20;  // of each worker, per pass
  // The seed chooses chunks of 1 to 7 values and a window of 1 to 3. Chunks are made longer if a
  // replica would otherwise have more than 10.
  bool has_tiny_chunks = false;
  bool takes_mean_after_each_pass = true;  // otherwise only after the last
  // By node, from the Result of an earlier run; empty for a fresh start.
  std::vector<Checkpoint> resumes_from;
  // Whether the state of the Strategy is restored too, and not only the replicas.
  bool resumes_state = true;
  // By node, if this run is a later generation: see after_change(). Null for a new node.
  std::vector<std::shared_ptr<ReplicaSet>> takes_over;

  // If it is not 0, the replicas are borrowed, and each consists of this many arrays. run() throws
  // if the engine writes to them while their worker computes. In about half of the steps they are
  // filled with NaN while it computes, so that a read by the engine spoils the results.
  uint32_t borrowed_arrays = 0;
  // The borrowed arrays are only a copy of the model (model_link.h). A single one is lent. run()
  // throws if the engine breaks an invariant of that header.
  bool keeps_model_elsewhere = false;
  // The number of BorrowedMemory::statistics. They follow the parameters in the spans that
  // `initialise` and `apply_step` get, and in Result::after_means.
  uint32_t statistics = 0;
  // Sets the initial values of a borrowed replica. Such replicas take their first mean before any
  // step. If this is empty, all values are zero, and the engine is told that the replicas are
  // equal.
  std::function<void(WorkerId, std::span<float>)> initialise;
  // A worker whose borrowed replica does not count in the first mean, as if it had just joined.
  WorkerId worker_without_model = kNoWorker;
  // If this returns true, the worker's borrowed replica is filled with NaN during that StepCall,
  // and the engine must not write to it.
  std::function<bool(WorkerId, uint32_t step)> is_hidden_in_call;

  // Changes the worker's replica in a step. `step` counts over all passes. Empty: nothing changes.
  std::function<void(WorkerId, uint32_t step, std::span<float>)> apply_step;
  // If this is empty, each step takes a millisecond.
  std::function<Duration(WorkerId, uint32_t step)> step_duration;
  // The number of examples in each step of a worker. Empty: one.
  std::function<uint64_t(WorkerId)> examples_of;
  // The number of steps of each worker per pass, if they differ.
  std::function<uint32_t(WorkerId)> steps_of;

  sim::NetworkModel network;
  Duration start_spread = milliseconds(1);  // workers start within this time
  std::vector<sim::Fault> faults;
  Instant deadline{seconds(1000).ns};  // the simulation stops at this time, finished or not
  // Called after each event. It may change the node's messages from sends[first] on.
  std::function<void(std::vector<Outbox::Send>&, size_t first)> alter_messages;
  // Called after each event, with each node's Strategy. With borrowed replicas the calls begin
  // after the first mean.
  std::function<void(const std::vector<const Strategy*>&)> after_event;

  uint32_t workers() const { return nodes * workers_per_node; }
};

struct Result {
  sim::Outcome outcome;
  // By worker: the final replica.
  std::vector<std::vector<float>> values;
  std::vector<std::vector<float>> means;        // each mean taken after a pass, as node 0 saw it
  std::vector<double> distances;                // by pass: mean of |replica - mean|^2
  std::vector<std::vector<Instant>> step_ends;  // by worker
  // By worker.
  std::vector<DelayHistogram> delays;
  // Strategy::reasons(), summed over all nodes.
  std::map<std::string, uint64_t> reasons;
  uint64_t bytes_sent = 0, messages = 0;
  // By kind: the bytes that machines have sent to other machines. The same by sending machine.
  std::map<Kind, uint64_t> network_bytes;
  std::map<uint64_t, uint64_t> network_bytes_from;
  // In bytes. `max_in_flight` is the peak on any one connection, and is meaningful only without
  // faults.
  size_t largest_message = 0, max_in_flight = 0;
  // Only if replicas are borrowed. By worker: its replica after each mean. The first mean is taken
  // before any step.
  std::vector<std::vector<std::vector<float>>> after_means;
  // Of a model that is kept elsewhere: the values that all workers have moved in their steps.
  uint64_t values_from_model = 0, values_to_model = 0, values_added = 0;
  std::vector<Checkpoint> checkpoints;  // by node; not filled in if replicas are borrowed
  // By node, if the run has stopped at its deadline and the replicas are not borrowed.
  std::vector<std::shared_ptr<ReplicaSet>> handed_over;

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

// Returns the trial of the generation that follows `before`, which has stopped at its deadline.
// The nodes in `lost` have failed, and a new node joins on each of the machines in `joining`.
Trial after_change(Trial trial, const Result& before, const std::vector<uint32_t>& lost,
                   const std::vector<uint64_t>& joining = {});

// Sets trial.apply_step so that each worker adds random whole numbers to its replica in its first
// step, and nothing later. Returns these numbers by worker.
std::vector<std::vector<float>> set_random_initial_values(Trial& trial);
std::vector<double> mean_of(const std::vector<std::vector<float>>& vectors);

}  // namespace hemiola::averaging
