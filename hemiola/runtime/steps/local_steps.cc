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

std::optional<steps::MicroBatches> LocalSteps::next(uint32_t most_at_once,
                                                    std::vector<UpcomingMicroBatch>& upcoming) {
  constexpr size_t kMostUpcoming = 8;
  if (left_.empty()) return std::nullopt;
  const steps::MicroBatches taken{left_.first, std::min(most_at_once, left_.end - left_.first)};
  left_.first += taken.count;
  upcoming.clear();
  for (const auto& [ahead, share] : {std::pair(0u, left_), std::pair(1u, next_share_)}) {
    for (uint32_t i = share.first; i < share.end && upcoming.size() < kMostUpcoming;
         i += most_at_once) {
      upcoming.push_back({ahead, i, std::min(most_at_once, share.end - i)});
    }
  }
  return taken;
}

void LocalSteps::add(uint64_t step, steps::MicroBatches of, const Contribution& contribution) {
  auto summary = contribution.device ? contribution.device->summarise() : nullptr;
  if (is_on_device()) add_summary();
  outcome_.micro_batches += of.count;
  outcome_.totals.examples = open_.examples += contribution.examples;
  on_device_ = {std::move(summary), step, contribution.examples, of};
  if (!is_on_device()) return add_numbers(contribution.weight_in_mean(), contribution.values);
  if (meter_.is_slowed_down()) add_summary();  // the delay is a multiple of its time
}

void LocalSteps::wait_for_device() {
  if (!is_on_device()) return;
  meter_.begin_work(WorkNote::Kind::micro_batch, on_device_.step, on_device_.of.first);
  add_summary();
  meter_.end_work();
}

void LocalSteps::add_summary() {
  on_device_.summary->wait();
  const OnDevice done = std::exchange(on_device_, {});
  const MicroBatchSummary::Numbers& numbers = *done.summary->poll();
  device_seconds_ = numbers.seconds / done.of.count;
  meter_.set_time_on_device(seconds(numbers.seconds));
  add_numbers(numbers.weight < 0 ? static_cast<double>(done.examples) : numbers.weight,
              numbers.values);
  if (std::exchange(has_open_ended_, false)) close_step();
}

void LocalSteps::add_numbers(double weight, std::span<const double> values) {
  open_.weight += weight;
  open_.values.resize(std::max(open_.values.size(), values.size()));
  for (size_t i = 0; i < values.size() && weight > 0; ++i) open_.values[i] += weight * values[i];
}

steps::StepOutcome LocalSteps::end(const steps::StepOutcome& last) {
  if (outcome_.micro_batches > 0) {
    trained_ = open_.examples;
    has_open_ended_ = is_on_device();
    if (!has_open_ended_) close_step();
  }
  outcome_.totals.values = closed_ ? closed_->values : last.totals.values;
  return std::move(outcome_);
}

const StepTotals& LocalSteps::totals(const steps::StepOutcome& outcome) {
  wait_for_device();
  if (!closed_) return outcome.totals;
  return totals_ = outcome.micro_batches > 0 ? *closed_ : StepTotals{.values = closed_->values};
}

// A device computes on while its program waits for others, which the program's own time misses.
void LocalSteps::measure(Instant now) {
  if (is_on_device() && !device_seconds_) return;  // only the launch has been timed
  measured_ = std::max((now - began_).seconds() / share_size_, device_seconds_.value_or(0));
}

void LocalSteps::close_step() {
  StepTotals& totals = closed_.emplace(std::exchange(open_, {}));
  for (double& value : totals.values) value = totals.weight > 0 ? value / totals.weight : 0;
  if (!records_.counts_work()) return;
  const auto examples = static_cast<double>(totals.examples);
  tally_[kExamples] += examples;
  if (totals.values.empty()) return;
  if (const double loss = totals.values[0]; std::isfinite(loss)) {
    tally_[kExamplesWithLoss] += examples;
    tally_[kLossTimesExamples] += examples * loss;
  } else {
    ++tally_[kNonFiniteLosses];
  }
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
