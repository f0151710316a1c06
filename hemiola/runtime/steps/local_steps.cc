#include "hemiola/runtime/steps/local_steps.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace hemiola::runtime {

void LocalSteps::begin(const steps::TakeShare& call, Instant now) {
  began_ = now;
  share_size_ = call.share.end - call.share.first;
  left_ = call.share;
  next_share_ = call.next_share;
  outcome_ = {.pause = call.pause_follows};
}

std::optional<uint32_t> LocalSteps::next(std::vector<UpcomingMicroBatch>& upcoming) {
  constexpr size_t kMostUpcoming = 8;
  if (left_.empty()) return std::nullopt;
  const uint32_t index = left_.first++;
  upcoming.clear();
  for (const auto& [ahead, share] : {std::pair(0u, left_), std::pair(1u, next_share_)}) {
    for (uint32_t i = share.first; i < share.end && upcoming.size() < kMostUpcoming; ++i) {
      upcoming.push_back({ahead, i});
    }
  }
  return index;
}

void LocalSteps::add(const Contribution& contribution) {
  const double weight =
      contribution.weight < 0 ? static_cast<double>(contribution.examples) : contribution.weight;
  StepTotals& totals = outcome_.totals;
  ++outcome_.micro_batches;
  totals.examples += contribution.examples;
  totals.weight += weight;
  totals.values.resize(std::max(totals.values.size(), contribution.values.size()));
  for (size_t i = 0; i < contribution.values.size() && weight > 0; ++i) {
    totals.values[i] += weight * contribution.values[i];
  }
}

steps::StepOutcome LocalSteps::end(const steps::StepOutcome& last) {
  StepTotals& totals = outcome_.totals;
  if (outcome_.micro_batches == 0) {
    totals.values = last.totals.values;
    return std::move(outcome_);
  }
  for (double& value : totals.values) value = totals.weight > 0 ? value / totals.weight : 0;
  trained_ = totals.examples;
  if (!records_.counts_work()) return std::move(outcome_);
  const auto examples = static_cast<double>(totals.examples);
  tally_[kExamples] += examples;
  if (totals.values.empty()) return std::move(outcome_);
  if (const double loss = totals.values[0]; std::isfinite(loss)) {
    tally_[kExamplesWithLoss] += examples;
    tally_[kLossTimesExamples] += examples * loss;
  } else {
    ++tally_[kNonFiniteLosses];
  }
  return std::move(outcome_);
}

void LocalSteps::apply_tally(std::span<const double> sums) {
  tally_ = {};
  if (sums[kExamples] == 0) return;
  const double with_loss = sums[kExamplesWithLoss];
  double loss = sums[kNonFiniteLosses] > 0 ? NAN : 0;
  if (with_loss > 0) loss = sums[kLossTimesExamples] / with_loss;
  records_.add_steps(static_cast<uint64_t>(sums[kExamples]), static_cast<uint64_t>(with_loss),
                     loss);
}

}  // namespace hemiola::runtime
