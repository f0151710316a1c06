// The SIMD versions of the neural network kernels in kernels.h.
//
// Matrix products follow Goto, van de Geijn: Anatomy of High-Performance Matrix Multiplication
// (2008). The right factor is packed into panels, and tiles of the result are kept in registers.
// The left factor is read value by value, so it needs no packing even if its values are scattered.
#include "hemiola/unstable/kernels/simd_product.h"
#include "models/dense/kernels.h"

namespace hemiola {
namespace {

// The first argument is the largest width of a tile, in registers. The last panel is only as wide
// as necessary.
using Matrix = Packed<kWidth == 16 ? 4 : 2, kDenseMaxWidth>;

struct Cells {
  static constexpr size_t kDepth = 256;  // rows of a panel that stay in the cache of a core
  // The height of a tile. It gives enough independent sums to keep the arithmetic units busy, but
  // few enough to fit into the registers.
  static constexpr size_t rows(size_t vectors) { return vectors > 2 || kWidth < 16 ? 6 : 8; }

  DenseCells cells;
  const uint32_t* column = nullptr;
  const float* at[8] = {};

  template <size_t R>
  HEMIOLA_INLINE Cells from(size_t i, size_t k) const {
    Cells x{cells, cells.column + k};
#pragma GCC unroll 8
    for (size_t r = 0; r < R; ++r) x.at[r] = cells.base + cells.row[i + r];
    return x;
  }
  HEMIOLA_INLINE float operator[](size_t r) const { return at[r][*column]; }
  HEMIOLA_INLINE void next() { ++column; }
};

void multiply(const DenseCells& a, size_t m, size_t k, const float* packed, size_t n, float scale,
              float* c, size_t ld, bool add) {
  Matrix::multiply(Cells{a}, m, k, packed, n, scale, c, ld, add);
}

void multiply_unpacked(const DenseCells& a, size_t m, size_t k, const float* b, size_t ld_b,
                       size_t n, float* c, size_t ld) {
  Matrix::multiply(Cells{a}, m, k, b, n, 1, c, ld, false, ld_b);
}

void normalise(const uint8_t* bytes, const float* mean, const float* scale, size_t n, float* to) {
  for (size_t i = 0; i < n; ++i) to[i] = (static_cast<float>(bytes[i]) - mean[i]) * scale[i];
}

struct BiasPart {
  float* y;
  const float* bias;
  float lower_bound;

  template <size_t W>
  HEMIOLA_INLINE void run(size_t i) {
    HEMIOLA_LOAD(W, b, bias + i);
    store<W>(y + i, larger<W>(load<W>(y + i) + b, all<W>(lower_bound)));
  }
};

void add_bias(float* y, size_t m, size_t n, const float* bias, bool relu) {
  for (size_t i = 0; i < m; ++i) {
    BiasPart part{y + i * n, bias, relu ? 0 : -__builtin_inff()};
    sweep<kWidth>(n, 0, part);
  }
}

struct MaskPart {
  float* d;
  const float* y;

  template <size_t W>
  HEMIOLA_INLINE void run(size_t i) {
    const Floats<W> zero{};
    store<W>(d + i, load<W>(y + i) == zero ? zero : load<W>(d + i));
  }
};

void mask(float* d, const float* y, size_t n) {
  MaskPart part{d, y};
  sweep<kWidth>(n, 0, part);
}

struct ColumnsPart {
  const float* d;
  size_t m, ld;
  float scale;
  float* to;

  template <size_t W>
  HEMIOLA_INLINE void run(size_t j) {
    Floats<W> even{}, odd{};
    size_t i = 0;
    for (; i + 2 <= m; i += 2) {
      even += load<W>(d + i * ld + j);
      odd += load<W>(d + (i + 1) * ld + j);
    }
    if (i < m) even += load<W>(d + i * ld + j);
    store<W>(to + j, load<W>(to + j) + scale * (even + odd));
  }
};

void add_columns(const float* d, size_t m, size_t n, size_t ld, float scale, float* to) {
  ColumnsPart part{d, m, ld, scale, to};
  sweep<kWidth>(n, 0, part);
}

// Stores each integer of a register as one byte.
template <size_t W>
HEMIOLA_INLINE void store_bytes(uint8_t* to, Ints<W> x) {
  if constexpr (W == 1) {
    *to = static_cast<uint8_t>(x);
  } else {
    typedef uint8_t Bytes __attribute__((vector_size(W)));
    typedef uint8_t Place __attribute__((vector_size(W), aligned(1), may_alias));
    *reinterpret_cast<Place*>(to) = __builtin_convertvector(x, Bytes);
  }
}

template <size_t W>
HEMIOLA_INLINE Ints<W> load_bytes(const uint8_t* from) {
  if constexpr (W == 1) {
    return *from;
  } else {
    typedef uint8_t Place __attribute__((vector_size(W), aligned(1), may_alias));
    return __builtin_convertvector(*reinterpret_cast<const Place*>(from), Ints<W>);
  }
}

struct PoolPart {
  const float* top;
  const float* bottom;
  const float* bias;
  float* to;
  uint8_t* which;
  size_t n;

  template <size_t W>
  HEMIOLA_INLINE void run(size_t j) {
    HEMIOLA_LOAD(W, b, bias + j);
    Floats<W> largest = load<W>(top + j);
    Ints<W> best{};
    const auto consider = [&](const float* at, int number) {
      const Floats<W> x = load<W>(at + j);
      best = x > largest ? Ints<W>{} + number : best;
      largest = larger<W>(x, largest);
    };
    consider(top + n, 1);
    consider(bottom, 2);
    consider(bottom + n, 3);
    const Floats<W> value = largest + b, zero{};
    store<W>(to + j, larger<W>(value, zero));
    store_bytes<W>(which + j, value > zero ? best : Ints<W>{} + 4);
  }
};

void pool(const float* top, const float* bottom, size_t pixels, size_t n, const float* bias,
          float* to, uint8_t* which) {
  for (size_t p = 0; p < pixels; ++p) {
    PoolPart part{top + 2 * p * n, bottom + 2 * p * n, bias, to + p * n, which + p * n, n};
    sweep<kWidth>(n, 0, part);
  }
}

struct UnpoolPart {
  const float* d;
  const uint8_t* which;
  float* top;
  float* bottom;
  size_t n;

  template <size_t W>
  HEMIOLA_INLINE void run(size_t j) {
    const Floats<W> x = load<W>(d + j), zero{};
    const Ints<W> best = load_bytes<W>(which + j);
    store<W>(top + j, best == Ints<W>{} + 0 ? x : zero);
    store<W>(top + n + j, best == Ints<W>{} + 1 ? x : zero);
    store<W>(bottom + j, best == Ints<W>{} + 2 ? x : zero);
    store<W>(bottom + n + j, best == Ints<W>{} + 3 ? x : zero);
  }
};

void unpool(const float* d, const uint8_t* which, size_t pixels, size_t n, float* top,
            float* bottom) {
  for (size_t p = 0; p < pixels; ++p) {
    UnpoolPart part{d + p * n, which + p * n, top + 2 * p * n, bottom + 2 * p * n, n};
    sweep<kWidth>(n, 0, part);
  }
}

template <DenseStep::Kind kKind>
struct UpdatePart {
  float* values;
  float* state;
  const float* gradient;
  DenseStep step;

  template <size_t W>
  HEMIOLA_INLINE void run(size_t i) {
    HEMIOLA_LOAD(W, value, values + i);
    const Floats<W> g = step.clip_factor * load<W>(gradient + i) + step.l2 * value;
    if constexpr (kKind == DenseStep::Kind::sgd) {
      store<W>(values + i, value - step.rate * g);
    } else if constexpr (kKind == DenseStep::Kind::adagrad) {
      HEMIOLA_LOAD(W, old_state, state + i);
      const Floats<W> sum = old_state + g * g;
      store<W>(state + i, sum);
      store<W>(values + i, value - step.rate * g / root<W>(sum + 1e-10f));
    } else {
      HEMIOLA_LOAD(W, old_state, state + i);
      const Floats<W> velocity = step.momentum * old_state + g;
      store<W>(state + i, velocity);
      const bool is_nesterov = kKind == DenseStep::Kind::nesterov;
      store<W>(values + i,
               value - step.rate * (is_nesterov ? g + step.momentum * velocity : velocity));
    }
  }
};

struct AdamPart {
  float* values;
  float* mean;
  float* squares;
  const float* gradient;
  float clip_factor, rate, decay;  // weight decay multiplies each value by `decay`
  float squares_scale;             // Adam's bias correction for `squares`

  template <size_t W>
  HEMIOLA_INLINE void run(size_t i) {
    const Floats<W> g = clip_factor * load<W>(gradient + i);
    HEMIOLA_LOAD(W, value, values + i);
    HEMIOLA_LOAD(W, m, mean + i);
    HEMIOLA_LOAD(W, s, squares + i);
    const Floats<W> new_mean = m + (1 - kAdamBeta1) * (g - m);
    const Floats<W> new_squares = s + (1 - kAdamBeta2) * (g * g - s);
    store<W>(mean + i, new_mean);
    store<W>(squares + i, new_squares);
    store<W>(values + i,
             decay * value - rate * new_mean / (root<W>(squares_scale * new_squares) + 1e-8f));
  }
};

void adam(float* values, float* state, const float* gradient, size_t n, const DenseStep& step) {
  float* correction = state + 2 * n;
  const float mean_correction = correction[0] + (1 - kAdamBeta1) * (1 - correction[0]);
  const float squares_correction = correction[1] + (1 - kAdamBeta2) * (1 - correction[1]);
  correction[0] = mean_correction, correction[1] = squares_correction;
  AdamPart part{values,
                state,
                state + n,
                gradient,
                step.clip_factor,
                step.rate / mean_correction,
                1 - step.rate * step.l2,
                1 / squares_correction};
  sweep<kWidth>(n, 0, part);
}

template <DenseStep::Kind kKind>
void update_with(float* values, float* state, const float* gradient, size_t n,
                 const DenseStep& step) {
  UpdatePart<kKind> part{values, state, gradient, step};
  sweep<kWidth>(n, 0, part);
}

void update(float* values, float* state, const float* gradient, size_t n, const DenseStep& step) {
  switch (step.kind) {
    case DenseStep::Kind::sgd:
      return update_with<DenseStep::Kind::sgd>(values, state, gradient, n, step);
    case DenseStep::Kind::momentum:
      return update_with<DenseStep::Kind::momentum>(values, state, gradient, n, step);
    case DenseStep::Kind::nesterov:
      return update_with<DenseStep::Kind::nesterov>(values, state, gradient, n, step);
    case DenseStep::Kind::adagrad:
      return update_with<DenseStep::Kind::adagrad>(values, state, gradient, n, step);
    case DenseStep::Kind::adam:
      return adam(values, state, gradient, n, step);
  }
}

constexpr DenseKernels kKernels = {Matrix::pack_rows,
                                   Matrix::pack_columns,
                                   multiply,
                                   multiply_unpacked,
                                   normalise,
                                   add_bias,
                                   mask,
                                   add_columns,
                                   pool,
                                   unpool,
                                   update};

}  // namespace

constinit const DenseKernels DenseKernels::HEMIOLA_SIMD = kKernels;

}  // namespace hemiola
