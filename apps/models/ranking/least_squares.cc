#include "models/ranking/least_squares.h"

#include <algorithm>
#include <numeric>

#include "hemiola/unstable/kernels/vec.h"
#include "models/ranking/kernels.h"

namespace hemiola {
namespace {

constexpr size_t kRowsPerTile = 128;           // rows that fit into the L1 cache together
constexpr float kMinSquaredGradient = 1e-12F;  // below this, the solver stops

}  // namespace

LeastSquares::LeastSquares(size_t factors, float unclicked, float penalty)
    : factors_(factors), unclicked_(unclicked), penalty_(penalty), gram_(factors * factors) {
  for (size_t c = 0; c < factors; ++c) gram_rows_.emplace_back(&gram_[c * factors])[c] = penalty;
}

void LeastSquares::add_fixed_rows(Rows fixed_rows) {
  float column[kRowsPerTile];
  for (size_t at = 0; at < fixed_rows.size(); at += kRowsPerTile) {
    const size_t n = std::min(kRowsPerTile, fixed_rows.size() - at);
    for (size_t c = 0; c < factors_; ++c) {
      for (size_t i = 0; i < n; ++i) column[i] = unclicked_ * fixed_rows[at + i][c];
      kernels_for<RankingKernels>().add(column, &fixed_rows[at], n, factors_, gram_rows_[c]);
    }
  }
}

float LeastSquares::gradient_at(const float* row, Rows clicked, std::span<const float> weights,
                                float wanted, std::vector<float>& gradient) const {
  const RankingKernels& kernels = kernels_for<RankingKernels>();
  gradient.assign(factors_, 0);
  kernels.add(row, gram_rows_.data(), factors_, factors_, gradient.data());
  float scores[kRowsPerTile], sum = 0;
  for (size_t at = 0; at < clicked.size(); at += kRowsPerTile) {
    const size_t n = std::min(kRowsPerTile, clicked.size() - at);
    kernels.score(row, &clicked[at], n, factors_, scores);
    for (size_t i = 0; i < n; ++i) {
      const float weight = at + i < weights.size() ? weights[at + i] : 1;
      sum += weight * scores[i];
      scores[i] = (weight - unclicked_) * scores[i] - weight * wanted;
    }
    kernels.add(scores, &clicked[at], n, factors_, gradient.data());
  }
  return sum;
}

LeastSquares::Solution LeastSquares::solve(const float* row, Rows clicked, size_t steps,
                                           std::span<const float> weights) {
  const VecKernels& v = vec();
  const size_t n = factors_;
  const float total_weight = std::accumulate(weights.begin(), weights.end(),
                                             static_cast<float>(clicked.size() - weights.size()));
  const float weighted_residual = total_weight - gradient_at(row, clicked, weights, 1, gradient_);
  const float loss =
      weighted_residual + v.dot(row, gradient_.data(), n) - penalty_ * v.dot(row, row, n);
  change_.assign(n, 0), direction_.assign(n, 0);
  // The direction is kept divided by the squared norm of the gradient, which saves scaling it in
  // each step.
  for (size_t step = 0; step < steps; ++step) {
    const float gradient_norm2 = v.dot(gradient_.data(), gradient_.data(), n);
    if (gradient_norm2 < kMinSquaredGradient) break;
    v.axpy(direction_.data(), -1 / gradient_norm2, gradient_.data(), n);
    gradient_at(direction_.data(), clicked, weights, 0, curvature_);
    const float curvature = v.dot(direction_.data(), curvature_.data(), n);
    if (curvature <= 0) break;
    v.axpy(change_.data(), 1 / curvature, direction_.data(), n);
    v.axpy(gradient_.data(), 1 / curvature, curvature_.data(), n);
  }
  return {change_, loss};
}

}  // namespace hemiola
