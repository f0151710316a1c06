#include "models/ranking/least_squares.h"

#include <algorithm>
#include <numeric>

#include "hemiola/kernels/vec.h"
#include "models/ranking/kernels.h"

namespace hemiola {
namespace {

constexpr size_t kRowsPerTile = 128;           // rows that fit into the L1 cache together
constexpr float kMinSquaredGradient = 1e-12F;  // below this, the solver stops

}  // namespace

LeastSquares::LeastSquares(size_t factors, float unclicked, float penalty)
    : factors_(factors), unclicked_(unclicked), penalty_(penalty), square_(factors * factors) {
  for (size_t c = 0; c < factors; ++c)
    square_rows_.emplace_back(&square_[c * factors])[c] = penalty;
}

void LeastSquares::add_others(Rows others) {
  float column[kRowsPerTile];
  for (size_t at = 0; at < others.size(); at += kRowsPerTile) {
    const size_t n = std::min(kRowsPerTile, others.size() - at);
    for (size_t c = 0; c < factors_; ++c) {
      for (size_t i = 0; i < n; ++i) column[i] = unclicked_ * others[at + i][c];
      kernels_for<RankingKernels>().add(column, &others[at], n, factors_, square_rows_[c]);
    }
  }
}

float LeastSquares::slope_at(const float* row, Rows clicked, std::span<const float> weights,
                             float wanted, std::vector<float>& slope) const {
  const RankingKernels& kernels = kernels_for<RankingKernels>();
  slope.assign(factors_, 0);
  kernels.add(row, square_rows_.data(), factors_, factors_, slope.data());
  float scores[kRowsPerTile], sum = 0;
  for (size_t at = 0; at < clicked.size(); at += kRowsPerTile) {
    const size_t n = std::min(kRowsPerTile, clicked.size() - at);
    kernels.score(row, &clicked[at], n, factors_, scores);
    for (size_t i = 0; i < n; ++i) {
      const float weight = at + i < weights.size() ? weights[at + i] : 1;
      sum += weight * scores[i];
      scores[i] = (weight - unclicked_) * scores[i] - weight * wanted;
    }
    kernels.add(scores, &clicked[at], n, factors_, slope.data());
  }
  return sum;
}

LeastSquares::Solution LeastSquares::solve(const float* row, Rows clicked, size_t steps,
                                           std::span<const float> weights) {
  const VecKernels& v = vec();
  const size_t n = factors_;
  const float total_weight = std::accumulate(weights.begin(), weights.end(),
                                             static_cast<float>(clicked.size() - weights.size()));
  const float weighted_residual = total_weight - slope_at(row, clicked, weights, 1, slope_);
  const float loss =
      weighted_residual + v.dot(row, slope_.data(), n) - penalty_ * v.dot(row, row, n);
  change_.assign(n, 0), direction_.assign(n, 0);
  // The direction is kept divided by the squared slope, which saves scaling it in each step.
  for (size_t step = 0; step < steps; ++step) {
    const float slope_norm2 = v.dot(slope_.data(), slope_.data(), n);
    if (slope_norm2 < kMinSquaredGradient) break;
    v.axpy(direction_.data(), -1 / slope_norm2, slope_.data(), n);
    slope_at(direction_.data(), clicked, weights, 0, curvature_);
    const float curvature = v.dot(direction_.data(), curvature_.data(), n);
    if (curvature <= 0) break;
    v.axpy(change_.data(), 1 / curvature, direction_.data(), n);
    v.axpy(slope_.data(), 1 / curvature, curvature_.data(), n);
  }
  return {change_, loss};
}

}  // namespace hemiola
