// The parameters that all workers train, as one worker sees them in one generation.
//
// The *scheme* is the method by which workers synchronise the model. It either keeps the parameters
// in *tables*, matrices whose rows are spread over the nodes, or gives each worker a replica (a
// complete copy of the model) and averages the replicas. This interface hides the difference from
// the rest of the runtime.
//
// A *generation* is the time between two changes of the job's set of nodes (generation.h). A *pass*
// is one loop over the data, or another operation that all workers perform together, such as a
// barrier (operations.h).
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/average/replicas/replica.h"
#include "hemiola/core/parameters.h"
#include "hemiola/core/stats.h"
#include "hemiola/core/worker_port.h"
#include "hemiola/runtime/worker/declarations.h"
#include "hemiola/runtime/worker/step_cost.h"
#include "hemiola/table/client.h"

namespace hemiola::runtime {

// Thread safety: belongs to one worker.
class SharedState {
 public:
  virtual ~SharedState() = default;

  // training() gives the parameters that the user's program reads and updates in its steps.
  // evaluation() gives the model to evaluate, which with replicas is their mean. It may be read
  // between end_pass() and the next step.
  virtual Parameters& training() = 0;
  virtual Parameters& evaluation() = 0;
  // The object through which the worker reads and updates the tables; nullptr under the schemes
  // that average replicas.
  virtual Client* client() { return nullptr; }

  // Returns when all workers of the job have called it.
  virtual void barrier() = 0;
  // Runs the hooks that the program has registered for an occasion such as the end of an epoch. A
  // hook is a callback that may read and update the tables while no worker trains. All workers call
  // run_hooks(). Hooks run only under schemes with tables.
  virtual void run_hooks(Hook::When) {}
  // Begins the pass with this number. The number seeds the samplers, which draw random rows such as
  // negative samples, so that their draws do not depend on earlier passes.
  virtual void begin_pass(uint32_t number) = 0;
  // Called when this worker has no work left in the pass. Returns when no worker has any and the
  // hooks for the end of an epoch have run. evaluation() then contains everything that was learnt.
  virtual void end_pass() = 0;

  // request_safe_point() returns a sequence number that covers all of this worker's updates so far.
  // Once safe_point() has reached that number, these updates survive the failure of this node. With
  // `wait`, request_safe_point() blocks until they do. Both return 0 if the job does not back up
  // updates on other nodes.
  virtual uint64_t request_safe_point(bool /*wait*/) { return 0; }
  virtual uint64_t safe_point() const { return 0; }

  // Prepares the model for being saved. With tables, it runs the hooks that precede saving. Every
  // worker calls it after end_pass().
  virtual void gather() {}
  // Throws NonFiniteValue unless all values are finite in the model's rows that this node owns or,
  // with replicas, in the mean of the replicas. REQUIRES: gather() has been called.
  virtual void require_finite_model() = 0;
  // The model is saved from tables under every scheme. With replicas, this copies their mean into
  // the rows that this node owns. Otherwise it only calls gather().
  virtual void copy_model_to_tables() = 0;

  // For each table, counters such as the numbers of accesses to local and to remote rows.
  virtual std::vector<TableStats> stats() const = 0;
  // The time that this worker was blocked by others, in steps and at the ends of passes.
  virtual Duration waited() const = 0;
  virtual Duration averaged() const = 0;  // the part of waited() that averaging took
  // The time that this worker spent in artificial delays, which are injected to imitate stragglers.
  virtual Duration stalled() const = 0;

  // How far the replicas were from their mean at the last end_pass(): this worker's squared
  // distance from it, and the mean's squared length. Zeros under schemes with tables.
  struct Spread {
    double distance2 = 0, mean2 = 0;
  };
  virtual Spread spread() const { return {}; }
  // A hash of this worker's replica at the last end_pass(). Only the scheme `allreduce` computes
  // it. That scheme averages after every step, so the hashes of all workers must be equal.
  virtual std::optional<uint64_t> fingerprint() const { return {}; }
  // With replicas: a histogram of this worker's steps by their *delay*, which is how often
  // averaging with other workers changed its replica while the step was being computed.
  virtual DelayHistogram delays() const { return {}; }
  // Counts this node's averaging rounds by the reason why they could proceed, since some schemes
  // average without waiting for every worker. For example, "all were ready" means that all workers
  // were waiting to average.
  virtual std::map<std::string, uint64_t> rounds() const { return {}; }
};

// `tables` holds this node's rows of the tables. `replicas` is nullptr under schemes with tables.
// `declared` is what the program has declared, such as its tables and hooks. `port` is the worker's
// interface to its node, and `cost` describes how long a step takes in the simulator, and which
// faults are injected into steps. `after_step` is called after each step with its number of
// examples.
std::unique_ptr<SharedState> make_shared_state(TableSet& tables, ReplicaSet* replicas,
                                               const Declarations& declared, WorkerPort& port,
                                               const StepCost& cost,
                                               std::function<void(size_t)> after_step);

}  // namespace hemiola::runtime
