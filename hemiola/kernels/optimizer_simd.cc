// The vectorised row optimizers, compiled once per instruction set. Multiplications and additions
// are not fused (-ffp-contract=off), and square roots and divisions are correctly rounded, so that
// all instruction sets give the same bits.
#include "hemiola/kernels/optimizer_kernels.h"
#include "hemiola/unstable/kernels/vec_pack.h"

namespace hemiola {
namespace {

using Constants = OptimizerKernels::Constants;

template <size_t W>
HEMIOLA_INLINE Floats<W> square_root(Floats<W> x) {
  if constexpr (W == 1) {
    return __builtin_sqrtf(x);
  } else {
    for (size_t j = 0; j < W; ++j) x[j] = __builtin_sqrtf(x[j]);
    return x;
  }
}

struct SgdUpdate {
  float rate, weight_decay;
  float* values;
  const float* gradient;

  template <size_t W>
  HEMIOLA_INLINE void run(size_t i) {
    HEMIOLA_LOAD(W, value, values + i);
    HEMIOLA_LOAD(W, g, gradient + i);
    HEMIOLA_STORE(W, values + i, value - rate * (g + weight_decay * value));
  }
};

struct AdaGrad {
  const Constants c;
  float* values;
  float* sums;
  const float* gradient;

  template <size_t W>
  HEMIOLA_INLINE void run(size_t i) {
    HEMIOLA_LOAD(W, value, values + i);
    HEMIOLA_LOAD(W, sum, sums + i);
    HEMIOLA_LOAD(W, g, gradient + i);
    g += c.weight_decay * value;
    sum += g * g;
    HEMIOLA_STORE(W, sums + i, sum);
    HEMIOLA_STORE(W, values + i, value - c.learning_rate * g / (square_root<W>(sum) + c.epsilon));
  }
};

struct Adam {
  const Constants c;
  float* values;
  float* means;
  float* squares;
  const float* gradient;

  template <size_t W>
  HEMIOLA_INLINE void run(size_t i) {
    HEMIOLA_LOAD(W, value, values + i);
    HEMIOLA_LOAD(W, mean, means + i);
    HEMIOLA_LOAD(W, square, squares + i);
    HEMIOLA_LOAD(W, g, gradient + i);
    mean += (1 - c.beta1) * (g - mean);
    square += (1 - c.beta2) * (g * g - square);
    value -= c.learning_rate * c.weight_decay * value;
    HEMIOLA_STORE(W, means + i, mean);
    HEMIOLA_STORE(W, squares + i, square);
    HEMIOLA_STORE(W, values + i, value - c.step_size * mean / (square_root<W>(square) + c.epsilon));
  }
};

// It uses four lanes on every instruction set, because their number decides the order of the sum.
HEMIOLA_INLINE float sum_of_squares(float weight_decay, const float* values, const float* gradient,
                                    size_t dim) {
  Floats<4> lanes{};
  size_t i = 0;
  for (; i + 4 <= dim; i += 4) {
    HEMIOLA_LOAD(4, value, values + i);
    HEMIOLA_LOAD(4, g, gradient + i);
    g += weight_decay * value;
    lanes += g * g;
  }
  float sum = sum_of<4>(lanes);
  for (; i < dim; ++i) {
    const float g = gradient[i] + weight_decay * values[i];
    sum += g * g;
  }
  return sum;
}

HEMIOLA_INLINE void sgd(const Constants& c, float* row, const float* gradient, size_t dim) {
  SgdUpdate part{c.learning_rate, c.weight_decay, row, gradient};
  sweep<kWidth>(dim, 0, part);
}

HEMIOLA_INLINE void adagrad(const Constants& c, float* row, const float* gradient, size_t dim) {
  AdaGrad part{c, row, row + dim, gradient};
  sweep<kWidth>(dim, 0, part);
}

HEMIOLA_INLINE void rowwise_adagrad(const Constants& c, float* row, const float* gradient,
                                    size_t dim) {
  const float squares = sum_of_squares(c.weight_decay, row, gradient, dim);
  const float sum = row[dim] + squares / static_cast<float>(dim);
  row[dim] = sum;
  SgdUpdate part{c.learning_rate / (square_root<1>(sum) + c.epsilon), c.weight_decay, row,
                 gradient};
  sweep<kWidth>(dim, 0, part);
}

HEMIOLA_INLINE void adam(const Constants& c, float* row, const float* gradient, size_t dim) {
  Adam part{c, row, row + dim, row + 2 * dim, gradient};
  sweep<kWidth>(dim, 0, part);
}

constexpr size_t kRowsAhead = 12;

// The processor prefetches the rest of a long row by itself.
HEMIOLA_INLINE void fetch_row(const float* row, size_t floats) {
  fetch<1>(row, floats < 128 ? floats : 128);
  __builtin_prefetch(row + floats - 1);
}

// A row has kVectors * dim + kScalars floats.
template <auto update, size_t kVectors, size_t kScalars = 0>
void update_rows(const Constants& constants, const RowPair* rows, size_t count, size_t dim) {
  const Constants c = constants;
  for (size_t i = 0; i < count; ++i) {
    if (i + kRowsAhead < count) fetch_row(rows[i + kRowsAhead].to, kVectors * dim + kScalars);
    update(c, rows[i].to, rows[i].from, dim);
  }
}

void copy_rows(const RowPair* rows, size_t count, size_t dim) {
  for (size_t i = 0; i < count; ++i) {
    if (i + kRowsAhead < count) fetch_row(rows[i + kRowsAhead].from, dim);
    CopyPart part{rows[i].to, rows[i].from};
    sweep<kWidth>(dim, 0, part);
  }
}

void sum_rows(float* const* sums, const unsigned* places, const float* rows, size_t count,
              size_t dim) {
  for (size_t i = 0; i < count; ++i) {
    AddPart part{sums[places[i]], rows + i * dim};
    sweep<kWidth>(dim, 0, part);
  }
}

}  // namespace

constinit const OptimizerKernels OptimizerKernels::HEMIOLA_SIMD = {
    update_rows<hemiola::sgd, 1>,
    update_rows<hemiola::adagrad, 2>,
    update_rows<hemiola::rowwise_adagrad, 1, 1>,
    update_rows<hemiola::adam, 3>,
    copy_rows,
    sum_rows};

}  // namespace hemiola
