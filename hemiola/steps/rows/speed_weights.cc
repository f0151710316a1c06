#include "hemiola/steps/rows/speed_weights.h"

#include <cmath>

namespace hemiola::steps {

bool SpeedWeights::update(std::span<const double> micro_batch_seconds, Instant now,
                          bool have_lasted) {
  constexpr double kTolerance = 1.3, kSteps = 4, kSeconds = 1;
  const auto log_ratio = [&](size_t n) {
    return -std::log(micro_batch_seconds[n] * nodes_[n].weight);
  };
  double sum = 0, measured = 0;
  for (size_t n = 0; n < nodes_.size(); ++n) {
    if (micro_batch_seconds[n] > 0) sum += log_ratio(n), ++measured;
  }
  bool has_changed = false;
  for (size_t n = 0; n < nodes_.size(); ++n) {
    Node& node = nodes_[n];
    const double deviation = micro_batch_seconds[n] > 0 ? log_ratio(n) - sum / measured : 0;
    const bool is_off = std::abs(deviation) > std::log(kTolerance);
    if (!is_off || deviation * node.deviations <= 0)
      node = {.weight = node.weight, .since = now, .patience = node.patience};
    if (!is_off) continue;
    ++node.steps;
    node.deviations += deviation;
    const bool is_lasting = node.steps >= kSteps * node.patience &&
                            (now - node.since).seconds() >= kSeconds * node.patience;
    if (!is_lasting && !have_lasted) continue;
    node = {.weight = node.weight * std::exp(node.deviations / node.steps),
            .patience = have_lasted ? 1 : 2 * node.patience};
    has_changed = true;
  }
  return has_changed;
}

}  // namespace hemiola::steps
