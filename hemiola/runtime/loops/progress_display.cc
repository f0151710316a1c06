#include "hemiola/runtime/loops/progress_display.h"

#include <algorithm>

#include "hemiola/run.h"
#include "hemiola/runtime/files/run_report.h"

namespace hemiola::runtime {
namespace {

constexpr size_t kRecentBlockCosts = 1 << 16;

}  // namespace

double examples_done_in(const ProgressLog& log) {
  double examples = 0;
  for (const auto& [block, values] : log.done()) {
    if (!values.empty()) examples += values[0];
  }
  return examples;
}

uint32_t ProgressDisplay::planned_epochs() const {
  const Position::Epoch* epoch = position_.epoch();
  return epoch && epoch->count != Run::kEndless && !declared_.description().stops_early
             ? epoch->count
             : 0;
}

void ProgressDisplay::after_step_in_block(WorkerGeneration& generation, size_t examples) {
  if (generation.node.steps) return;  // with exact steps, loops over blocks do not train
  const uint64_t done =
      generation.node.examples_done.fetch_add(examples, std::memory_order_relaxed) + examples;
  RunReport* report = generation.report();
  if (!report) return;
  const auto per_epoch = static_cast<double>(std::max<uint64_t>(plan_examples_, 1));
  const uint32_t epoch = position_.epoch() ? position_.epoch()->index : 0;
  if (!examples_before_generation_) {
    examples_before_generation_ = epoch * per_epoch + examples_done_in(generation.log());
  }
  if (!report->events().wants_progress()) return;
  LiveState live;
  live.nodes = generation.place().nodes;
  const double in_generation = static_cast<double>(done) * live.nodes;
  const double in_job = *examples_before_generation_ + in_generation;
  live.epoch = epoch + 1;
  live.epochs = planned_epochs();
  live.epoch_share = std::clamp(in_job / per_epoch - epoch, 0.0, 1.0);
  const double seconds = generation.seconds_since_begin();
  live.samples_per_second = seconds > 0 ? in_generation / seconds : 0;
  const double left = per_epoch * live.epochs - in_job;
  if (live.samples_per_second > 0 && left > 0) live.seconds_left = left / live.samples_per_second;
  if (own_examples_ > 0) live.loss = own_loss_ / own_examples_;
  live.staleness = WorkerStats{generation.state->stats()}.total().staleness.mean();
  report->progress(live);
}

void ProgressDisplay::after_step(WorkerGeneration& generation, const Position::InnerLoop& loop,
                                 uint64_t steps_done, const steps::StepOutcome& outcome,
                                 uint32_t in_all_shares) {
  // In a local step only this node's share of the examples is known, so the total is extrapolated.
  const uint64_t in_step = in_all_shares > 0 && outcome.micro_batches > 0
                               ? outcome.totals.examples * in_all_shares / outcome.micro_batches
                               : outcome.totals.examples;
  if (in_step > 0) examples_in_step_ = in_step;
  const uint64_t examples = generation.node.examples_done += examples_in_step_;
  RunReport* report = generation.report();
  if (!report || !report->events().wants_progress()) return;
  LiveState live{.epoch = position_.epoch() ? position_.epoch()->index + 1 : 1,
                 .epochs = position_.epoch() ? planned_epochs() : 1,
                 .epoch_share = static_cast<double>(loop.step) / loop.count,
                 .loss = outcome.totals.values.empty() ? 0 : outcome.totals.values[0],
                 .nodes = generation.place().nodes,
                 .step = steps_done};
  if (live.epochs > 0 && loop.count < UINT32_MAX)  // the largest count stands for an unknown one
    live.steps = steps_done + uint64_t{live.epochs - live.epoch + 1} * loop.count - loop.step;
  if (const double seconds = generation.seconds_since_begin(); seconds > 0 && examples > 0) {
    live.samples_per_second = static_cast<double>(examples) / seconds;
    live.step_seconds = static_cast<double>(examples_in_step_) / live.samples_per_second;
    if (live.steps > 0)
      live.seconds_left = static_cast<double>(live.steps - live.step) * live.step_seconds;
  }
  report->progress(live);
}

void ProgressDisplay::record_block_cost(double ns_per_example) {
  if (block_costs_.size() < kRecentBlockCosts) block_costs_.emplace_back();
  block_costs_[blocks_timed_++ % kRecentBlockCosts] = ns_per_example;
}

// The median is used because other load on the machine hardly changes it.
double ProgressDisplay::median_block_cost() {
  if (block_costs_.empty()) return 0;
  const auto middle = block_costs_.begin() + static_cast<ptrdiff_t>(block_costs_.size() / 2);
  std::nth_element(block_costs_.begin(), middle, block_costs_.end());
  return *middle;
}

}  // namespace hemiola::runtime
