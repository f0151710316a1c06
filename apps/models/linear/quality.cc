#include "models/linear/quality.h"

#include "models/score_histogram.h"

namespace hemiola {
namespace {

enum LinearSum : size_t { kExamples, kLossSum, kCorrectCount, kHistogram };

}  // namespace

size_t LinearQuality::sums() const {
  return kHistogram + (loss_ == LinearLoss::logistic ? ScoreHistogram::kSums : 0);
}

void LinearQuality::add(std::span<double> sums, float score, float label) const {
  sums[kExamples] += 1;
  sums[kLossSum] += loss_of(loss_, score, label).value();
  if (loss_ != LinearLoss::logistic) return;
  sums[kCorrectCount] += (score > 0) == (label > 0);
  ScoreHistogram::add(sums.subspan(kHistogram), score, label > 0);
}

std::vector<Metric> LinearQuality::metrics(std::span<const double> sums) const {
  const double n = sums[kExamples];
  if (n == 0) return {};
  if (loss_ == LinearLoss::squared) return {{"rmse", std::sqrt(2 * sums[kLossSum] / n)}};
  std::vector<Metric> metrics = {{"log_loss", sums[kLossSum] / n}};
  const double auc = ScoreHistogram::auc(sums.subspan(kHistogram, ScoreHistogram::kSums));
  if (auc >= 0) metrics.push_back({"auc", auc});
  metrics.push_back({"accuracy", sums[kCorrectCount] / n});
  return metrics;
}

}  // namespace hemiola
