// Scalar reference versions of the ranking kernels, against which the tests check simd.cc.
#include <algorithm>
#include <cmath>
#include <numeric>

#include "models/ranking/kernels.h"

namespace hemiola {
namespace {

void plain_score(const float* one, float* const* rows, size_t n, size_t factors, float* out) {
  for (size_t i = 0; i < n; ++i) out[i] = std::inner_product(one, one + factors, rows[i], 0.0F);
}

void plain_score_all(float* const* users, size_t m, float* const* items, size_t n, size_t factors,
                     float*, float* out) {
  for (size_t u = 0; u < m; ++u) plain_score(users[u], items, n, factors, out + u * kRankedAtOnce);
}

size_t plain_count(const float* scores, size_t n, float least) {
  return std::count_if(scores, scores + n, [&](float score) { return score >= least; });
}

void plain_add(const float* weights, float* const* rows, size_t n, size_t factors, float* sum) {
  for (size_t i = 0; i < n; ++i) {
    for (size_t c = 0; c < factors; ++c) sum[c] += weights[i] * rows[i][c];
  }
}

void plain_step(float* const* rows, float pull, const RankingStep& step, float* const* to) {
  const size_t n = step.factors;
  float squares[3] = {};
  for (size_t c = 0; c < n; ++c) {
    const float direction[] = {rows[1][c] - rows[2][c], rows[0][c], -rows[0][c]};
    for (size_t r = 0; r < 3; ++r) {
      const float minus_gradient = pull * direction[r] - step.l2 * rows[r][c];
      squares[r] += minus_gradient * minus_gradient;
      to[r][c] += minus_gradient * step.rate / std::sqrt(step.initial_adagrad_sum + rows[r][n]);
    }
  }
  for (size_t r = 0; r < 3; ++r) to[r][n] += squares[r] / static_cast<float>(n);
}

}  // namespace

constinit const RankingKernels RankingKernels::plain = {plain_score, plain_score_all, plain_count,
                                                        plain_add, plain_step};

}  // namespace hemiola
