// The tests' oracle for ranking: one value after the other.
#include <numeric>

#include "hemiola/models/ranking/kernels.h"

namespace hemiola {
namespace {

void plain_score(const float* one, float* const* rows, size_t n, size_t factors, float* out) {
  for (size_t i = 0; i < n; ++i) out[i] = std::inner_product(one, one + factors, rows[i], 0.0F);
}

void plain_add(const float* weights, float* const* rows, size_t n, size_t factors, float* sum) {
  for (size_t i = 0; i < n; ++i) {
    for (size_t c = 0; c < factors; ++c) sum[c] += weights[i] * rows[i][c];
  }
}

}  // namespace

constinit const RankingKernels RankingKernels::plain = {plain_score, plain_add};

}  // namespace hemiola
