#include "models/step_scaling.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

namespace hemiola {
namespace {

// With a smaller batch, a core spends most of its time reading the weights.
constexpr uint32_t kMinBatch = 16;

// A worker sees the updates of others only between its steps, so with fewer steps in an epoch it
// would train on very stale rows.
constexpr uint64_t kMinStepsPerEpoch = 64;

// Whether the learning rate must grow, because averaging keeps only a fraction of each replica's
// updates.
bool needs_larger_rate(const Parallelism& parallelism) {
  return parallelism.averages && !parallelism.outer && parallelism.scales;
}

}  // namespace

float adagrad_initial_sum_factor(const Parallelism& parallelism) {
  if (!needs_larger_rate(parallelism) || parallelism.merges) return 1;
  const auto workers = static_cast<float>(parallelism.workers);
  return std::min(1.0F, std::max(1 / workers, workers / 16));
}

StepScaling step_scaling_for_means(const Parallelism& parallelism, uint32_t batch, bool adaptive) {
  if (!parallelism.averages || !parallelism.scales) return {batch};
  const uint32_t share = std::max(std::min(batch, kMinBatch), batch / parallelism.workers);
  // If the workers' batches add up to more than the one that was set, there are fewer updates, so
  // each must be larger.
  const auto batch_growth =
      static_cast<float>(uint64_t{share} * parallelism.workers) / static_cast<float>(batch);
  return {share, batch_growth <= 1 ? 1 : adaptive ? std::sqrt(batch_growth) : batch_growth};
}

StepScaling step_scaling_for_rows(const Parallelism& parallelism, uint32_t batch, bool adagrad,
                                  uint64_t examples) {
  if (parallelism.workers == 1 || !parallelism.scales) return {batch};
  const uint64_t max_batch = examples / parallelism.workers / kMinStepsPerEpoch;
  const auto share =
      static_cast<uint32_t>(std::clamp<uint64_t>(max_batch, std::min(batch, kMinBatch), batch));
  if (!needs_larger_rate(parallelism) || (parallelism.merges && adagrad)) return {share};
  // Each replica's AdaGrad sums cover only its own share of the examples, which already gives a
  // factor of sqrt(workers).
  const auto workers = static_cast<float>(parallelism.workers);
  return {share, adagrad ? std::sqrt(workers) : workers};
}

std::vector<float> merges_per_epoch(std::vector<float> uses, float uses_for_one_merge) {
  for (float& of_row : uses) of_row = std::sqrt(of_row / uses_for_one_merge);
  return uses;
}

std::string step_scaling_text(const Parallelism& parallelism, uint32_t set,
                              const StepScaling& scaling) {
  if (scaling.batch == set && scaling.rate == 1) return "";
  const std::string rate_text =
      scaling.rate == 1 ? "" : fmt::format(" at {:.3g} times the learning rate", scaling.rate);
  return fmt::format("each of {} workers takes steps of {} examples{}", parallelism.workers,
                     scaling.batch, rate_text);
}

}  // namespace hemiola
