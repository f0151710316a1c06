// The model as one worker sees it in one generation. Hides whether it is in tables or replicas.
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

  // With replicas, evaluation() is their mean. It is valid from end_pass() to the next step.
  virtual Parameters& training() = 0;
  virtual Parameters& evaluation() = 0;
  // Null with replicas.
  virtual Client* client() { return nullptr; }

  virtual void barrier() = 0;
  // Collective. Hooks run only with tables.
  virtual void run_hooks(Hook::When) {}
  // The number seeds the samplers, so that their draws do not depend on earlier passes.
  virtual void begin_pass(uint32_t number) = 0;
  // Collective. Runs the epoch's hooks, after which evaluation() has all updates.
  virtual void end_pass() = 0;

  // This worker's updates so far survive its node's failure once safe_point() reaches the returned
  // number. Both return 0 in a job without backups.
  virtual uint64_t request_safe_point(bool /*wait*/) { return 0; }
  virtual uint64_t safe_point() const { return 0; }

  // Prepares the model for saving. Collective, after end_pass().
  virtual void gather() {}
  // Checks this node's rows or the mean, and throws NonFiniteValue. REQUIRES: gather() was called.
  virtual void require_finite_model() = 0;
  // Models are saved from tables, so with replicas this copies their mean into this node's rows.
  virtual void copy_model_to_tables() = 0;

  virtual std::vector<TableStats> stats() const = 0;
  // The time that this worker was blocked by others, in steps and at the ends of passes.
  virtual Duration waited() const = 0;
  virtual Duration averaged() const = 0;  // the part of waited() that averaging took
  // The time in injected stalls.
  virtual Duration stalled() const = 0;

  // At the last end_pass(): this replica's squared distance from the mean, and the mean's squared
  // length. Zeros with tables.
  struct Spread {
    double distance2 = 0, mean2 = 0;
  };
  virtual Spread spread() const { return {}; }
  // Under allreduce, a hash of the replica at the last end_pass(). It must be equal in all workers.
  virtual std::optional<uint64_t> fingerprint() const { return {}; }
  // Counts steps by how often averaging changed the replica while they were computed.
  virtual DelayHistogram delays() const { return {}; }
  // Counts averaging rounds by the reason why they could proceed.
  virtual std::map<std::string, uint64_t> rounds() const { return {}; }
};

// `replicas` is null with tables. `after_step` gets each step's number of examples.
std::unique_ptr<SharedState> make_shared_state(TableSet& tables, ReplicaSet* replicas,
                                               const Declarations& declared, WorkerPort& port,
                                               const StepCost& cost,
                                               std::function<void(size_t)> after_step);

}  // namespace hemiola::runtime
