// The logistic and the squared loss of one example, and the metrics over many examples.
#pragma once

#include <algorithm>
#include <cmath>
#include <span>
#include <vector>

#include "hemiola/core/metric.h"
#include "models/linear/linear.h"

namespace hemiola {

// The loss of one example is plain + log(factor). To sum the losses of many examples, a caller can
// thus multiply their factors and compute only one logarithm.
struct ExampleLoss {
  double plain = 0;
  double factor = 1;  // between 1 and 2
  float slope = 0;    // derivative of the loss with respect to the score

  double value() const { return plain + std::log(factor); }
};

inline ExampleLoss loss_of(LinearLoss loss, float score, float label) {
  if (loss == LinearLoss::squared) {
    const double e = static_cast<double>(score) - label;
    return {e * e / 2, 1, score - label};
  }
  const float margin = score * label;
  const float small = std::exp(-std::abs(margin));  // never overflows
  const float wrong = margin > 0 ? small / (1 + small) : 1 / (1 + small);
  return {std::max(0.0f, -margin), 1.0 + small, -label * wrong};
}

// Computes log_loss, auc (if both classes occur) and accuracy for the logistic loss, and rmse for
// the squared loss.
class LinearQuality {
 public:
  explicit LinearQuality(LinearLoss loss) : loss_(loss) {}

  // The length of the array `sums`, which must start as zeros.
  size_t sums() const;
  void add(std::span<double> sums, float score, float label) const;
  // Empty if no example was added.
  std::vector<Metric> metrics(std::span<const double> sums) const;

 private:
  const LinearLoss loss_;
};

}  // namespace hemiola
