#include "trainer/early_stopping.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <string_view>

namespace hemiola {
namespace {

constexpr uint32_t kPatience = 3, kMaxPatience = 30;  // epochs
constexpr uint64_t kExamples = 30'000;                // and on so many examples
constexpr uint32_t kLooks = 2;                        // evaluations, where not every epoch has one
constexpr double kMuch = 1e-3;                        // as a part of the error
constexpr double kSolved = 1e-10;

const Metric* to_gain(const EpochRecord& epoch) {
  const auto found = std::ranges::find(epoch.metrics, "to_gain", &Metric::name);
  return found == epoch.metrics.end() ? nullptr : &*found;
}

}  // namespace

bool is_unsolved(const EpochRecord& epoch) {
  return to_gain(epoch) && !(to_gain(epoch)->value <= kSolved);
}

const Metric& deciding(const std::vector<Metric>& metrics) {
  const auto find = [&](auto&& fits) { return std::find_if(metrics.begin(), metrics.end(), fits); };
  const auto valid = find([](const Metric& m) { return m.name.starts_with("valid_"); });
  if (valid != metrics.end()) return *valid;
  // A loss changes with every example, while few ones decide how many are judged rightly.
  const auto loss = find([](const Metric& m) { return m.name == "log_loss"; });
  return loss != metrics.end() ? *loss : metrics.front();
}

double error_of(const Metric& m) {
  if (!std::isfinite(m.value)) return std::numeric_limits<double>::infinity();
  const bool grows_worse = m.name.ends_with("rmse") || m.name.ends_with("loss");
  return grows_worse ? m.value : 1 - m.value;
}

EarlyStopping early_stopping_of(std::span<const EpochRecord> epochs) {
  EarlyStopping standing;
  constexpr double kNone = std::numeric_limits<double>::infinity();
  double best = kNone, bar = kNone;
  uint32_t better_at = 0, looks = 0;  // since then
  for (const EpochRecord& e : epochs) {
    if (e.metrics.empty()) continue;
    if (to_gain(e)) {
      standing = {e.epoch, !is_unsolved(e)};
      continue;
    }
    const double error = error_of(deciding(e.metrics));
    if (standing.best == 0 || error < best) {
      standing.best = e.epoch;
      best = error;
    }
    ++looks;
    if (better_at == 0 || error < bar - kMuch * std::abs(bar)) {
      better_at = e.epoch;
      bar = error;
      looks = 0;
    }
    const uint64_t small = kExamples / std::max<uint64_t>(e.samples, 1);
    const auto patience = std::clamp<uint64_t>(small, kPatience, kMaxPatience);
    standing.learnt = looks >= kLooks && e.epoch - better_at >= patience;
  }
  return standing;
}

}  // namespace hemiola
