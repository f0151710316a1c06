// The virtual computing time and the injected faults of a training step.
#pragma once

#include <functional>

#include "hemiola/core/random.h"
#include "hemiola/core/worker_port.h"

namespace hemiola::runtime {

struct StepCost {
  double ns_per_example = 0;  // virtual time, for the simulator only
  double stall_chance = 0;    // probability that a step stalls, in real and simulated runs
  Duration stall{};
  uint64_t seed = 0;       // for the stalls, which each worker draws independently
  uint64_t throws_at = 0;  // the step that throws an exception, counted from 1; 0: none
};

// Thread safety: belongs to one worker.
class StepCostInjector {
 public:
  StepCostInjector(WorkerPort& port, const StepCost& cost, std::function<void(size_t)> after_step)
      : port_(port),
        cost_(cost),
        stall_random_(mix(cost.seed, port.worker().value)),
        after_step_(std::move(after_step)) {}

  // Calls `after_step`, and then applies the costs and faults.
  void step(size_t examples);

  Duration stalled() const { return stalled_; }

 private:
  WorkerPort& port_;
  const StepCost cost_;
  Random stall_random_;  // seeded with a hash of `seed` and the worker's id
  Duration stalled_;
  uint64_t steps_ = 0;
  const std::function<void(size_t)> after_step_;
};

}  // namespace hemiola::runtime
