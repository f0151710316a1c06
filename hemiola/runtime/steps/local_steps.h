// One worker's share of a local step. No worker knows the totals of the whole step, so each keeps a
// *tally* of its examples and their loss, which the next collective operation adds up.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "hemiola/exact_steps.h"
#include "hemiola/runtime/position/epoch_records.h"
#include "hemiola/steps/calls.h"

namespace hemiola::runtime {

class LocalSteps {
 public:
  explicit LocalSteps(EpochRecords& records) : records_(records) {}

  void begin(const steps::TakeShare& call, Instant now);
  std::optional<uint32_t> next(std::vector<UpcomingMicroBatch>& upcoming);
  void add(const Contribution& contribution);
  // After an empty share, the outcome has the values of the `last` one.
  steps::StepOutcome end(const steps::StepOutcome& last);
  uint32_t micro_batches_of_step() const { return left_.total; }  // in all shares
  // Of the latest step; nothing if its share was empty.
  std::optional<uint64_t> take_trained_examples() { return std::exchange(trained_, std::nullopt); }
  // Call this when the optimizer has applied a share that was not empty.
  void measure(Instant now) { measured_ = (now - began_).seconds() / share_size_; }
  // See LocalStepBegun::micro_batch_seconds.
  double take_measurement() { return std::exchange(measured_, 0); }

  std::span<const double> tally() const { return tally_; }
  void apply_tally(std::span<const double> sums);

 private:
  enum TallyEntry { kExamples, kExamplesWithLoss, kLossTimesExamples, kNonFiniteLosses, kEntries };

  EpochRecords& records_;
  steps::Share left_, next_share_;
  uint32_t share_size_ = 0;
  Instant began_;
  double measured_ = 0;
  steps::StepOutcome outcome_;  // weighted sums, until end() makes them means
  std::optional<uint64_t> trained_;
  std::array<double, kEntries> tally_{};
};

}  // namespace hemiola::runtime
