// Keeps track of one worker's *local steps*, in which it trains its own copy of the model. The
// batch of a step is divided into micro-batches, and the worker trains on its *share*, a range of
// them. The training program has the same loops as for synchronous steps (ExactSteps), but does not
// wait for a sum of all workers' gradients.
//
// StepLoops (step_loops.h) runs the loops over steps and micro-batches, and calls this class. The
// node that coordinates the job assigns the shares (steps/local_planner.h). After a step in which
// this worker has trained, the configured method of averaging, such as local SGD or gossip, may
// exchange its copy with those of other workers (program_replicas.h).
//
// No worker knows the totals of a whole step. So each keeps a *tally* of the examples that it has
// trained on and of their loss. The next collective operation (a call that all workers make
// together, such as a barrier) adds up the tallies, which gives the number of examples and the mean
// loss that are reported for the epoch (EpochRecord).
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "hemiola/exact_steps.h"
#include "hemiola/runtime/loops/program_position.h"
#include "hemiola/steps/calls.h"

namespace hemiola::runtime {

// Thread safety: belongs to the thread that runs one worker's program (worker_slot.h).
class LocalSteps {
 public:
  // Begins a step. `call` holds the worker's shares of this step and of the next one.
  void begin(const steps::TakeShare& call);
  // Returns the index of the share's next micro-batch, if any. `upcoming` gets up to 8 that follow
  // it, which may belong to the next step, so that the program can prefetch their data.
  std::optional<uint32_t> next(std::vector<UpcomingMicroBatch>& upcoming);
  // Records the examples and the loss of a micro-batch that is finished.
  void add(const Contribution& contribution);
  // Ends the step, and returns its outcome: this worker's number of examples, and the means of the
  // values that the program has reported, such as the loss. If its share was empty, these means are
  // taken from `last`, the previous outcome.
  steps::StepOutcome end(const steps::StepOutcome& last);
  uint32_t micro_batches_of_step() const { return left_.total; }  // in all shares
  // Returns and clears the number of examples that this worker has trained on in the latest step;
  // nothing if its share was empty.
  std::optional<uint64_t> take_trained_examples() { return std::exchange(trained_, std::nullopt); }

  std::vector<double> tally() const { return {tally_.begin(), tally_.end()}; }
  // Adds `sums`, the sum of all workers' tallies, to the record of the latest epoch in `position`,
  // and resets this worker's tally. `position` is null outside of an epoch.
  void apply_tally(std::span<const double> sums, ProgramPosition* position);

 private:
  enum TallyEntry {
    kExamples,
    kExamplesWithLoss,  // those of the steps for which the program has reported a finite loss
    kLossTimesExamples,
    kNonFiniteLosses,  // the number of steps whose reported loss was NaN or infinite
    kTallyEntries
  };

  steps::Share left_, next_share_;  // what is left of this step's share, and the next step's
  // Holds sums in which each micro-batch has its Contribution::weight, by default its number of
  // examples. end() turns them into means.
  steps::StepOutcome outcome_;
  std::optional<uint64_t> trained_;  // the result of take_trained_examples()
  std::array<double, kTallyEntries> tally_{};
};

}  // namespace hemiola::runtime
