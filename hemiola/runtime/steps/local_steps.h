// One worker's share of a local step. No worker knows the totals of the whole step, so each keeps a
// *tally* of its examples and their loss, which the next collective operation adds up.
//
// A device may still be computing the latest micro-batch when its step ends. The step's totals are
// then completed when the next micro-batch has been launched, or when somebody asks for them.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "hemiola/device_sum.h"
#include "hemiola/exact_steps.h"
#include "hemiola/runtime/position/epoch_records.h"
#include "hemiola/runtime/worker/metered_worker.h"
#include "hemiola/steps/calls.h"

namespace hemiola::runtime {

class LocalSteps {
 public:
  LocalSteps(EpochRecords& records, MeteredWorker& meter) : records_(records), meter_(meter) {}

  void begin(const steps::TakeShare& call, Instant now);
  std::optional<steps::MicroBatches> next(uint32_t most_at_once,
                                          std::vector<UpcomingMicroBatch>& upcoming);
  void add(uint64_t step, steps::MicroBatches of, const Contribution& contribution);
  bool is_on_device() const { return on_device_.summary != nullptr; }
  // The wait counts as the micro-batch, so that a device that hangs shows as one that does.
  void wait_for_device();
  // The outcome has the latest values that are known, which may be those of the `last` step.
  steps::StepOutcome end(const steps::StepOutcome& last);
  // Those of the latest step, whose `outcome` end() has returned. It waits for a device.
  const StepTotals& totals(const steps::StepOutcome& outcome);
  uint32_t micro_batches_of_step() const { return left_.total; }  // in all shares
  // Of the latest step; nothing if its share was empty.
  std::optional<uint64_t> take_trained_examples() { return std::exchange(trained_, std::nullopt); }
  // Call this when the optimizer has applied a share that was not empty.
  void measure(Instant now);
  // See LocalStepBegun::micro_batch_seconds.
  double take_measurement() { return std::exchange(measured_, 0); }

  std::span<const double> tally() const { return tally_; }  // after wait_for_device()
  void apply_tally(std::span<const double> sums);

 private:
  enum TallyEntry { kExamples, kExamplesWithLoss, kLossTimesExamples, kNonFiniteLosses, kEntries };

  struct OnDevice {
    std::shared_ptr<MicroBatchSummary> summary;
    uint64_t step = 0, examples = 0;
    steps::MicroBatches of = {};
  };

  void add_summary();
  void add_numbers(double weight, std::span<const double> values);
  void close_step();

  EpochRecords& records_;
  MeteredWorker& meter_;
  steps::Share left_, next_share_;
  uint32_t share_size_ = 0;
  Instant began_;
  double measured_ = 0;
  std::optional<double> device_seconds_;  // of the latest micro-batch that a device has finished
  steps::StepOutcome outcome_;            // of the current step; its totals have only the examples
  OnDevice on_device_;
  StepTotals open_;  // weighted sums of the step of the latest micro-batch
  bool has_open_ended_ = false;
  std::optional<StepTotals> closed_;  // the means of the latest complete step with micro-batches
  StepTotals totals_;
  std::optional<uint64_t> trained_;
  std::array<double, kEntries> tally_{};
};

}  // namespace hemiola::runtime
