// The kernels of ranking.
#include "hemiola/unstable/kernels/simd_product.h"
#include "models/ranking/kernels.h"

namespace hemiola {
namespace {

// Rows are short, so at most 8 lanes are used, which makes the horizontal sums cheaper.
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

// The users' rows as the left operand of Packed::multiply().
struct Users {
  static constexpr size_t kDepth = 1024;
  static constexpr size_t rows(size_t) { return 6; }

  float* const* all;
  size_t column = 0;

  template <size_t R>
  HEMIOLA_INLINE Users from(size_t i, size_t k) const {
    return {all + i, k};
  }
  HEMIOLA_INLINE float operator[](size_t r) const { return all[r][column]; }
  HEMIOLA_INLINE void next() { ++column; }
};

void score_all(float* const* users, size_t m, float* const* items, size_t n, size_t factors,
               float* scratch, float* out) {
  constexpr size_t kRegistersPerRow = kWidth == 16 ? 4 : 2;
  using Matrix = Packed<kRegistersPerRow, kWidth>;
  Matrix::pack_columns({items}, n, factors, 0, factors, scratch);
  Matrix::multiply(Users{users}, m, factors, scratch, n, 1, out, kRankedAtOnce, false);
}

size_t count(const float* scores, size_t n, float least) {
  unsigned count = 0;
  for (size_t i = 0; i < n; ++i) count += scores[i] >= least;
  return count;
}

// Does the work of add() from column c on, with V registers of W floats at a time. Returns the
// first column that it has not processed.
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

template <size_t W>
HEMIOLA_INLINE void step_part(float* const* rows, size_t c, float pull, float l2, const float* rate,
                              float* const* to, Floats<W>* squares) {
  HEMIOLA_LOAD(W, user, rows[0] + c);
  HEMIOLA_LOAD(W, clicked, rows[1] + c);
  HEMIOLA_LOAD(W, negative, rows[2] + c);
  const Floats<W> minus_gradient[] = {pull * (clicked - negative) - l2 * user,
                                      pull * user - l2 * clicked, -pull * user - l2 * negative};
#pragma GCC unroll 3
  for (size_t r = 0; r < 3; ++r) {
    HEMIOLA_LOAD(W, old, to[r] + c);
    Floats<W> change = rate[r] * minus_gradient[r];
    // Prevent a fused multiply-add, so that the result is bit-identical whether the change is added
    // to the row here, or stored in a buffer and added later.
    asm("" : HEMIOLA_VECTOR_REGISTER(change));
    HEMIOLA_STORE(W, to[r] + c, old + change);
    squares[r] += minus_gradient[r] * minus_gradient[r];
  }
}

void step(float* const* rows, float pull, const RankingStep& options, float* const* to) {
  const size_t n = options.factors;
  float rate[3], tail_squares[3] = {};
#pragma GCC unroll 3
  for (size_t r = 0; r < 3; ++r)
    rate[r] = options.rate / __builtin_sqrtf(options.initial_adagrad_sum + rows[r][n]);
  Floats<kW> squares[3] = {};
  size_t c = 0;
  for (; c + kW <= n; c += kW) step_part<kW>(rows, c, pull, options.l2, rate, to, squares);
  for (; c < n; ++c) step_part<1>(rows, c, pull, options.l2, rate, to, tail_squares);
#pragma GCC unroll 3
  for (size_t r = 0; r < 3; ++r)
    to[r][n] += (sum_of<kW>(squares[r]) + tail_squares[r]) / static_cast<float>(n);
}

constexpr RankingKernels kKernels = {score, score_all, count, add, step};

}  // namespace

constinit const RankingKernels RankingKernels::HEMIOLA_SIMD = kKernels;

}  // namespace hemiola
