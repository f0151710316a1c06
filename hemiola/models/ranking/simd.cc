// The kernels of ranking.
#include "hemiola/kernels/simd_math.h"
#include "hemiola/models/ranking/kernels.h"

namespace hemiola {
namespace {

// Rows are short: narrow registers make their sums cheaper.
constexpr size_t kW = kWidth < 8 ? kWidth : 8;

template <size_t kRows>
HEMIOLA_INLINE void score_some(const float* one, float* const* rows, size_t factors, float* out) {
  Floats<kW> sum[kRows] = {};
  size_t c = 0;
  for (; c + kW <= factors; c += kW) {
#pragma GCC unroll 8
    for (size_t i = 0; i < kRows; ++i) sum[i] += load<kW>(one + c) * load<kW>(rows[i] + c);
  }
#pragma GCC unroll 8
  for (size_t i = 0; i < kRows; ++i) out[i] = sum_of<kW>(sum[i]);
  for (; c < factors; ++c) {
    for (size_t i = 0; i < kRows; ++i) out[i] += one[c] * rows[i][c];
  }
}

void score(const float* one, float* const* rows, size_t n, size_t factors, float* out) {
  size_t i = 0;
  for (; i + 8 <= n; i += 8) score_some<8>(one, rows + i, factors, out + i);
  for (; i < n; ++i) score_some<1>(one, rows + i, factors, out + i);
}

// From column c on, V registers of W floats at a time. Returns the first column that is left.
template <size_t W, size_t V>
HEMIOLA_INLINE size_t add_columns(const float* weights, float* const* rows, size_t n, size_t c,
                                  size_t factors, float* sum) {
  for (; c + V * W <= factors; c += V * W) {
    Floats<W> part[V] = {};
    for (size_t i = 0; i < n; ++i) {
#pragma GCC unroll 4
      for (size_t v = 0; v < V; ++v) part[v] += weights[i] * load<W>(rows[i] + c + v * W);
    }
#pragma GCC unroll 4
    for (size_t v = 0; v < V; ++v) store<W>(sum + c + v * W, load<W>(sum + c + v * W) + part[v]);
  }
  return c;
}

void add(const float* weights, float* const* rows, size_t n, size_t factors, float* sum) {
  size_t c = add_columns<kW, 4>(weights, rows, n, 0, factors, sum);
  c = add_columns<kW, 1>(weights, rows, n, c, factors, sum);
  add_columns<1, 1>(weights, rows, n, c, factors, sum);
}

constexpr RankingKernels kKernels = {score, add};

}  // namespace

constinit const RankingKernels RankingKernels::HEMIOLA_SIMD = kKernels;

}  // namespace hemiola
