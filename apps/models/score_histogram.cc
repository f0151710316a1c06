#include "models/score_histogram.h"

#include <algorithm>
#include <cmath>

namespace hemiola {

void ScoreHistogram::add(std::span<double> sums, double score, bool positive) {
  constexpr double kSharpness = 8;  // a larger value makes the bins near 0 narrower
  const double scaled = std::asinh(kSharpness * score) / std::asinh(kSharpness * kReach);
  const double at = (scaled + 1) / 2 * kBins;
  const auto bin = static_cast<size_t>(std::clamp(at, 0.0, static_cast<double>(kBins - 1)));
  sums[positive ? kBins + bin : bin] += 1;
}

double ScoreHistogram::auc(std::span<const double> sums) {
  double negatives = 0, positives = 0, ordered_pairs = 0;
  for (size_t bin = 0; bin < kBins; ++bin) {
    ordered_pairs += sums[kBins + bin] * (negatives + sums[bin] / 2);
    negatives += sums[bin];
    positives += sums[kBins + bin];
  }
  if (negatives == 0 || positives == 0) return -1;
  return ordered_pairs / (negatives * positives);
}

}  // namespace hemiola
