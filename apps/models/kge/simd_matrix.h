// The SIMD kernels that score a batch of questions against many answers. kernels.h has their
// contracts.
#pragma once

#include "hemiola/unstable/kernels/simd_product.h"
#include "models/kge/kernels.h"

namespace hemiola {
namespace {

constexpr size_t kPanel = 2 * kWidth;                   // columns in a panel
constexpr size_t kDistanceRows = kWidth == 16 ? 6 : 3;  // questions that are scored together
using Matrix = Packed<2, kPanel>;

void pack_columns(const RowPlaces& rows, size_t n, size_t k, float* packed) {
  Matrix::pack_columns(rows, n, k, 0, k, packed);
}

// The left operand of a matrix product. Its element (i, k) is at[i * row_step + k * k_step].
struct Strided {
  static constexpr size_t kDepth = 1024;  // panel rows used at a time, to fit a core's cache
  // The rows of the result that are computed at once, chosen so that their sums fill the registers.
  static constexpr size_t rows(size_t) { return kWidth == 16 ? 12 : 6; }

  const float* at;
  size_t row_step, k_step;

  // Returns a cursor whose [r] is element (i + r, k), and whose next() advances to column k + 1.
  template <size_t R>
  HEMIOLA_INLINE Strided from(size_t i, size_t k) const {
    return {at + i * row_step + k * k_step, row_step, k_step};
  }
  HEMIOLA_INLINE float operator[](size_t r) const { return at[r * row_step]; }
  HEMIOLA_INLINE void next() { at += k_step; }
};

void multiply(const float* a, size_t row_step, size_t k_step, size_t m, size_t k,
              const float* packed, size_t n, float* c, size_t ld, bool add) {
  const size_t whole = (n + kPanel - 1) / kPanel * kPanel;
  Matrix::multiply(Strided{a, row_step, k_step}, m, k, packed, whole, 1, c, ld, add);
}

// Scores R questions against a panel of answers.
template <bool kModuli>
struct DistanceTile {
  const float* q;
  size_t ld_q, k;
  const float* panel;
  float* scores;
  size_t ld;

  template <size_t R>
  HEMIOLA_INLINE void operator()(size_t first) const {
    const size_t columns = kModuli ? k / 2 : k;
    Floats<kWidth> sums[R][2] = {};
    const float *at = q + first * ld_q, *e = panel, *im = panel + columns * kPanel;
    for (size_t r = 0; r < columns; ++r, ++at, e += kPanel, im += kPanel) {
#pragma GCC unroll 8
      for (size_t i = 0; i < R; ++i) {
#pragma GCC unroll 2
        for (size_t v = 0; v < 2; ++v) {
          const Floats<kWidth> x = at[i * ld_q] - load<kWidth>(e + v * kWidth);
          if constexpr (kModuli) {
            const Floats<kWidth> y = at[i * ld_q + columns] - load<kWidth>(im + v * kWidth);
            sums[i][v] += root<kWidth>(x * x + y * y);
          } else {
            sums[i][v] += magnitude<kWidth>(x);
          }
        }
      }
    }
    for (size_t i = 0; i < R; ++i) {
      for (size_t v = 0; v < 2; ++v)
        store<kWidth>(scores + (first + i) * ld + v * kWidth, -sums[i][v]);
    }
  }
};

void distances(KgeMatch match, const float* q, size_t ld_q, size_t m, size_t k, const float* packed,
               size_t n, float* scores, size_t ld) {
  for (size_t j = 0; j < n; j += kPanel, packed += k * kPanel) {
    if (match == KgeMatch::moduli) {
      in_tiles<kDistanceRows>(m, DistanceTile<true>{q, ld_q, k, packed, scores + j, ld});
    } else {
      in_tiles<kDistanceRows>(m, DistanceTile<false>{q, ld_q, k, packed, scores + j, ld});
    }
  }
}

// Adds the gradients of R questions to dq, and those of n answers to de. `half` is the offset of
// the imaginary parts.
template <size_t R, bool kModuli>
struct DistanceGradients {
  const float* q;
  size_t ld_q, half;
  const float* e;
  size_t ld_e, n;
  const float* w;
  size_t ld_w;
  float* dq;
  float* de;

  template <size_t W>
  HEMIOLA_INLINE void run(size_t c) {
    constexpr size_t kParts = kModuli ? 2 : 1;
    Floats<W> at[R][kParts], to_q[R][kParts] = {};
    for (size_t i = 0; i < R; ++i) {
      for (size_t p = 0; p < kParts; ++p) at[i][p] = load<W>(q + i * ld_q + p * half + c);
    }
    for (size_t j = 0; j < n; ++j) {
      const float* answer = e + j * ld_e + c;
      float* change = de + j * ld_e + c;
      Floats<W> to_e[kParts] = {};
#pragma GCC unroll 8
      for (size_t i = 0; i < R; ++i) add_pair<W>(at[i], answer, w[i * ld_w + j], to_q[i], to_e);
      for (size_t p = 0; p < kParts; ++p) {
        store<W>(change + p * half, load<W>(change + p * half) + to_e[p]);
      }
    }
    for (size_t i = 0; i < R; ++i) {
      for (size_t p = 0; p < kParts; ++p) {
        float* to = dq + i * ld_q + p * half + c;
        store<W>(to, load<W>(to) + to_q[i][p]);
      }
    }
  }

  // Adds the gradients from the score of one question (`at`) and one answer.
  template <size_t W>
  HEMIOLA_INLINE void add_pair(const Floats<W>* at, const float* answer, float weight,
                               Floats<W>* to_q, Floats<W>* to_e) const {
    if constexpr (kModuli) {
      const Floats<W> x = at[0] - load<W>(answer), y = at[1] - load<W>(answer + half);
      const Floats<W> by = weight * rough_inverse_root<W>(x * x + y * y + 1e-30f);
      to_q[0] -= by * x;
      to_q[1] -= by * y;
      to_e[0] += by * x;
      to_e[1] += by * y;
    } else {
      const Floats<W> x = at[0] - load<W>(answer), zero{};
      const Floats<W> by = x > zero ? all<W>(weight) : (x < zero ? all<W>(-weight) : zero);
      to_q[0] -= by;
      to_e[0] += by;
    }
  }
};

template <bool kModuli>
HEMIOLA_INLINE void gradients_of(const float* q, size_t ld_q, size_t m, size_t k, const float* e,
                                 size_t ld_e, size_t n, const float* w, size_t ld_w, float* dq,
                                 float* de) {
  const size_t columns = kModuli ? k / 2 : k;
  size_t i = 0;
  for (; i + 4 <= m; i += 4) {
    DistanceGradients<4, kModuli> part{q + i * ld_q, ld_q, columns,       e, ld_e, n,
                                       w + i * ld_w, ld_w, dq + i * ld_q, de};
    sweep<kWidth>(columns, 0, part);
  }
  for (; i < m; ++i) {
    DistanceGradients<1, kModuli> part{q + i * ld_q, ld_q, columns,       e, ld_e, n,
                                       w + i * ld_w, ld_w, dq + i * ld_q, de};
    sweep<kWidth>(columns, 0, part);
  }
}

void distance_gradients(KgeMatch match, const float* q, size_t ld_q, size_t m, size_t k,
                        const float* e, size_t ld_e, size_t n, const float* w, size_t ld_w,
                        float* dq, float* de) {
  if (match == KgeMatch::moduli) {
    gradients_of<true>(q, ld_q, m, k, e, ld_e, n, w, ld_w, dq, de);
  } else {
    gradients_of<false>(q, ld_q, m, k, e, ld_e, n, w, ld_w, dq, de);
  }
}

}  // namespace
}  // namespace hemiola
