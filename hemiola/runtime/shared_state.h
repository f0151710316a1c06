// The model that all workers of a job train, as one worker sees it: rows in tables, or replicas
// that are averaged. Tasks do not know which.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/average/replicas/gap.h"
#include "hemiola/average/replicas/replica.h"
#include "hemiola/core/stats.h"
#include "hemiola/core/worker_port.h"
#include "hemiola/table/rows/table_set.h"
#include "hemiola/train/step_pace.h"
#include "models/task.h"

namespace hemiola {

// Thread safety: belongs to one worker.
class SharedState {
 public:
  virtual ~SharedState() = default;

  // The task trains on training(). evaluation() may be used between end_pass() and the next step.
  virtual Parameters& training() = 0;
  virtual Parameters& evaluation() = 0;

  // A barrier: returns when all workers of the job have called it.
  virtual void begin() = 0;
  // Negative samples depend on the number of the pass, not on how earlier passes went.
  virtual void begin_pass(uint32_t pass) = 0;
  // Called when this worker has no work left in the pass. Returns when no worker has; then
  // evaluation() contains everything that was learnt.
  virtual void end_pass() = 0;

  // Returns a number for all that this worker has learnt so far; numbers rise. The work survives
  // the death of this node once secured() has reached the number. secure(true) returns only then.
  // Always 0 where nothing protects the work.
  virtual uint64_t secure(bool) { return 0; }
  virtual uint64_t secured() const { return 0; }

  // Every worker calls it after end_pass() and before the whole model is read.
  virtual void gather() {}
  // Throws NonFiniteValue unless this node's part of the model is finite. REQUIRES: gather().
  virtual void require_finite_model() = 0;
  // Puts the model into the rows of this node's tables.
  virtual void hand_over() = 0;

  virtual std::vector<TableStats> stats() const = 0;  // by table
  // Time that this worker was blocked by others, in steps and at the ends of passes.
  virtual Duration waited() const = 0;
  virtual Duration averaged() const = 0;  // the part of waited() that averaging took
  virtual Duration stalled() const = 0;   // in stalls that StepCost asked for

  // How far replicas were from their mean at the last end_pass(): this worker's squared distance
  // from it, and the mean's squared length. Zeros under tables, where there is only one model.
  struct Spread {
    double distance2 = 0, mean2 = 0;
  };
  virtual Spread spread() const { return {}; }

  // A fingerprint of this worker's replica at the last end_pass(). Only for schemes that average
  // after each step: there all replicas must be the same bits.
  virtual std::optional<uint64_t> fingerprint() const { return {}; }

  // Under averages: how many changes by others each step of this worker has missed.
  virtual DelayHistogram delays() const { return {}; }

  // This worker's steps that waited for a neighbour, and those that were skipped.
  virtual GapCounts gaps() const { return {}; }

  // The codec that sync.compress = "auto" has chosen, and why.
  virtual std::string codec_note() const { return {}; }

  // Rounds of averages that ended on this node, counted by reason.
  virtual std::map<std::string, uint64_t> rounds() const { return {}; }
};

std::unique_ptr<SharedState> shared_tables(TableSet& tables, const Task& task, WorkerPort& port,
                                           const StepCost& cost,
                                           std::function<void(size_t)> after_step);

// hand_over() fills `tables`.
std::unique_ptr<SharedState> shared_replicas(ReplicaSet& replicas, TableSet& tables,
                                             const Task& task, WorkerPort& port,
                                             const StepCost& cost,
                                             std::function<void(size_t)> after_step);

}  // namespace hemiola
