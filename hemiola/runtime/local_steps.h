// Keeps track of one worker's *local steps*. These use the same loops as exact steps (ExactSteps),
// but a worker trains on its own share of the micro-batches, and does not wait for a sum of
// gradients.
//
// StepLoops (step_loops.h) runs the loops over steps and micro-batches, and calls this class. The
// leader plans the shares (steps/local_planner.h), and the averaging scheme exchanges the models
// after the steps in which this worker has trained (program_replicas.h).
//
// No worker knows the totals of a whole step. So each keeps a *tally* of the examples that it has
// trained on and of their loss. The next collective operation adds up the tallies, for the record
// of the epoch.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "hemiola/events.h"
#include "hemiola/exact_steps.h"
#include "hemiola/steps/calls.h"

namespace hemiola::runtime {

// Thread safety: belongs to the thread that runs one worker's program (worker_slot.h).
class LocalSteps {
 public:
  // Begins a step with the share that `call` has returned.
  void begin(const steps::TakeShare& call);
  // The next micro-batch of the share, if any. `upcoming` gets those that follow it.
  std::optional<uint32_t> next(std::vector<UpcomingMicroBatch>& upcoming);
  // Records the examples and the loss of a micro-batch that is finished.
  void add(const Contribution& contribution);
  // Ends the step, and returns its outcome. If this worker has had no share, the values, such as
  // the loss, are taken from `last`, the previous outcome.
  steps::StepOutcome end(const steps::StepOutcome& last);
  uint32_t micro_batches_of_step() const { return left_.total; }  // in all shares
  // Returns and clears the number of examples that this worker has trained on in the last step;
  // nothing if it has had no share.
  std::optional<uint64_t> take_trained_examples() { return std::exchange(trained_, std::nullopt); }

  std::vector<double> tally() const { return {tally_.begin(), tally_.end()}; }
  // `sums` are the tallies of all workers. `record` is null outside of an epoch.
  void settle_tally(std::span<const double> sums, EpochRecord* record);

 private:
  enum TallyEntry { kExamples, kExamplesWithLoss, kLossTimesExamples, kTallyEntries };

  steps::Share left_, next_share_;  // what is left of this step's share, and the next step's
  steps::StepOutcome outcome_;      // its values are weighted sums until the step ends
  std::optional<uint64_t> trained_;
  std::array<double, kTallyEntries> tally_{};
};

}  // namespace hemiola::runtime
