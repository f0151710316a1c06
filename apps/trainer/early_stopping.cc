#include "trainer/early_stopping.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <string_view>

namespace hemiola {
namespace {

// How long training continues without an improvement.
constexpr uint32_t kMinPatience = 3, kMaxPatience = 30;  // in epochs
constexpr uint64_t kPatienceExamples = 30'000;
constexpr uint32_t kPatienceEvaluations = 2;  // matters if not every epoch is evaluated

constexpr double kMinImprovement = 1e-3;  // as a fraction of the error
// The largest `to_gain` at which a problem counts as solved.
constexpr double kSolvedTolerance = 1e-10;

const Metric* to_gain(const EpochRecord& epoch) {
  const auto found = std::ranges::find(epoch.metrics, "to_gain", &Metric::name);
  return found == epoch.metrics.end() ? nullptr : &*found;
}

}  // namespace

bool is_unsolved(const EpochRecord& epoch) {
  return to_gain(epoch) && !(to_gain(epoch)->value <= kSolvedTolerance);
}

const Metric& deciding_metric(const std::vector<Metric>& metrics) {
  const auto find = [&](auto&& fits) { return std::find_if(metrics.begin(), metrics.end(), fits); };
  const auto valid = find([](const Metric& m) { return m.name.starts_with("valid_"); });
  if (valid != metrics.end()) return *valid;
  // Prefer the loss, because every example affects it, whereas a change of the accuracy depends on
  // only a few examples.
  const auto loss = find([](const Metric& m) { return m.name == "log_loss"; });
  return loss != metrics.end() ? *loss : metrics.front();
}

double error_of(const Metric& m) {
  if (!std::isfinite(m.value)) return std::numeric_limits<double>::infinity();
  const bool lower_is_better = m.name.ends_with("rmse") || m.name.ends_with("loss");
  return lower_is_better ? m.value : 1 - m.value;
}

EarlyStopping early_stopping_of(std::span<const EpochRecord> epochs) {
  EarlyStopping result;
  constexpr double kNone = std::numeric_limits<double>::infinity();
  // The variables improved_* and evaluations_since refer to the last gain above kMinImprovement.
  double best = kNone, improved_error = kNone;
  uint32_t improved_epoch = 0, evaluations_since = 0;
  for (const EpochRecord& e : epochs) {
    if (e.metrics.empty()) continue;
    if (to_gain(e)) {
      result = {e.epoch, !is_unsolved(e)};
      continue;
    }
    const double error = error_of(deciding_metric(e.metrics));
    if (result.best == 0 || error < best) {
      result.best = e.epoch;
      best = error;
    }
    ++evaluations_since;
    if (improved_epoch == 0 ||
        error < improved_error - kMinImprovement * std::abs(improved_error)) {
      improved_epoch = e.epoch;
      improved_error = error;
      evaluations_since = 0;
    }
    const uint64_t epochs_for_examples = kPatienceExamples / std::max<uint64_t>(e.samples, 1);
    const auto patience = std::clamp<uint64_t>(epochs_for_examples, kMinPatience, kMaxPatience);
    result.should_stop =
        evaluations_since >= kPatienceEvaluations && e.epoch - improved_epoch >= patience;
  }
  return result;
}

}  // namespace hemiola
