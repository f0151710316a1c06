// The kernels of ranking.
#include "hemiola/kernels/vec_pack.h"
#include "hemiola/models/ranking/kernels.h"

namespace hemiola {
namespace {

// Rows are short: narrow registers make their sums cheaper.
constexpr size_t kW = kWidth < 8 ? kWidth : 8;

template <size_t kItems>
HEMIOLA_INLINE void score_some(const float* user, float* const* items, size_t factors, float* out) {
  Floats<kW> sum[kItems] = {};
  size_t c = 0;
  for (; c + kW <= factors; c += kW) {
    HEMIOLA_LOAD(kW, u, user + c);
    for (size_t i = 0; i < kItems; ++i) {
      HEMIOLA_LOAD(kW, v, items[i] + c);
      sum[i] += u * v;
    }
  }
  for (size_t i = 0; i < kItems; ++i) out[i] = sum_of<kW>(sum[i]);
  for (; c < factors; ++c) {
    HEMIOLA_LOAD(1, u, user + c);
    for (size_t i = 0; i < kItems; ++i) out[i] += u * items[i][c];
  }
}

void score(const float* user, float* const* items, size_t n, size_t factors, float* out) {
  size_t i = 0;
  for (; i + 4 <= n; i += 4) score_some<4>(user, items + i, factors, out + i);
  for (; i < n; ++i) score_some<1>(user, items + i, factors, out + i);
}

template <size_t W>
HEMIOLA_INLINE void step_part(float* const* rows, size_t c, float pull, float l2, const float* rate,
                              float* const* to, Floats<W>* squares) {
  HEMIOLA_LOAD(W, user, rows[0] + c);
  HEMIOLA_LOAD(W, clicked, rows[1] + c);
  HEMIOLA_LOAD(W, wrong, rows[2] + c);
  const Floats<W> down[] = {pull * (clicked - wrong) - l2 * user, pull * user - l2 * clicked,
                            -pull * user - l2 * wrong};
  for (size_t r = 0; r < 3; ++r) {
    HEMIOLA_LOAD(W, old, to[r] + c);
    Floats<W> change = rate[r] * down[r];
    asm("" : HEMIOLA_VECTOR_REGISTER(change));  // not fused: the same bits wherever it is added
    HEMIOLA_STORE(W, to[r] + c, old + change);
    squares[r] += down[r] * down[r];
  }
}

void step(float* const* rows, float pull, const RankingStep& how, float* const* to) {
  const size_t n = how.factors;
  float rate[3], rest[3] = {};
  for (size_t r = 0; r < 3; ++r) rate[r] = how.rate / __builtin_sqrtf(how.first + rows[r][n]);
  Floats<kW> squares[3] = {};
  size_t c = 0;
  for (; c + kW <= n; c += kW) step_part<kW>(rows, c, pull, how.l2, rate, to, squares);
  for (; c < n; ++c) step_part<1>(rows, c, pull, how.l2, rate, to, rest);
  for (size_t r = 0; r < 3; ++r)
    to[r][n] += (sum_of<kW>(squares[r]) + rest[r]) / static_cast<float>(n);
}

constexpr RankingKernels kKernels = {score, step};

}  // namespace

constinit const RankingKernels RankingKernels::HEMIOLA_SIMD = kKernels;

}  // namespace hemiola
