// The word2vec kernels.
//
// An input row x is trained against all output rows y_j of its group at once. The kernel first
// computes all products x.y_j, and then all gains (see kernels.h) in the lanes of a register. One
// more sweep over the columns updates x and each y_j, so each row is read twice and written once.
#include "hemiola/unstable/kernels/vec_pack.h"
#include "models/word2vec/kernels.h"

namespace hemiola {
namespace {

// Rows are prefetched this many groups ahead, which hides a cache miss.
constexpr size_t kAhead = 4;
constexpr size_t kLanes = kWidth < 8 ? 4 : 8;  // gains that are computed at once

// Computes x.y_j for J rows, with separate accumulators for each register width.
template <size_t J>
struct Products {
  const float* x;
  const float* const* y;

  template <size_t W>
  struct Sums {
    typename Pack<W>::Value of[J] = {};
  };
  EachWidth<Sums> sums;

  template <size_t W>
  HEMIOLA_INLINE void run(size_t i) {
    HEMIOLA_LOAD(W, a, x + i);
    auto& s = sums.template at<W>();
    for (size_t j = 0; j < J; ++j) {
      HEMIOLA_LOAD(W, b, y[j] + i);
      s.of[j] += a * b;
    }
  }

  HEMIOLA_INLINE void fold(float* products) {
    for (size_t j = 0; j < J; ++j) {
      if constexpr (kWidth == 16) {
        sums.eight.of[j] +=
            __builtin_shufflevector(sums.wide.of[j], sums.wide.of[j], 0, 1, 2, 3, 4, 5, 6, 7) +
            __builtin_shufflevector(sums.wide.of[j], sums.wide.of[j], 8, 9, 10, 11, 12, 13, 14, 15);
      }
      if constexpr (kWidth >= 8) {
        const auto& v = sums.template at<8>().of[j];
        sums.four.of[j] +=
            __builtin_shufflevector(v, v, 0, 1, 2, 3) + __builtin_shufflevector(v, v, 4, 5, 6, 7);
      }
      products[j] = sums.one.of[j] + sum_of<4>(sums.template at<4>().of[j]);
    }
  }
};

template <size_t J>
HEMIOLA_INLINE void products_of(const float* x, const float* const* y, size_t dim, float* out) {
  Products<J> products{x, y};
  sweep<kWidth>(dim, 0, products);
  products.fold(out);
}

// J: the number of rows when it is known at compile time, else 0.
template <size_t J>
HEMIOLA_INLINE void all_products(const float* x, const float* const* y, size_t n, size_t dim,
                                 float* out) {
  if constexpr (J > 0) {
    products_of<J>(x, y, dim, out);
  } else {
    size_t j = 0;
    for (; j + 4 <= n; j += 4) products_of<4>(x, y + j, dim, out + j);
    for (; j < n; ++j) products_of<1>(x, y + j, dim, out + j);
  }
}

typedef Pack<kLanes>::Value Lanes;
typedef Pack<kLanes>::Bits LaneBits;

// Returns e^x for x <= 0, accurate to 2 units in the last place, but at least 2^-126. It writes e^x
// as 2^n * 2^r with an integer n and |r| <= 1/2, computes 2^r from a power series, and adds n to
// the exponent bits of the result.
HEMIOLA_INLINE Lanes exp_of(Lanes x) {
  constexpr float kRoundingShift = 12582912;  // 1.5 * 2^23: floats of this size have no fraction
  Lanes t = x * 1.44269504088896f;
  t = t < -126.0f ? Lanes{} - 126.0f : t;
  const Lanes shifted = t + kRoundingShift;
  const Lanes f = (t - (shifted - kRoundingShift)) * 0.693147180559945f;
  Lanes p = f * (1 / 720.0f) + 1 / 120.0f;
  p = p * f + 1 / 24.0f;
  p = p * f + 1 / 6.0f;
  p = p * f + 0.5f;
  p = p * f + 1.0f;
  p = p * f + 1.0f;
  const LaneBits n = (LaneBits)shifted - (LaneBits)(Lanes{} + kRoundingShift);
  return (Lanes)((LaneBits)p + (n << 23));
}

// ln(1 + e) for 0 <= e <= 1: 2 artanh(s) with s = e / (2 + e), whose square is at most 1/9.
HEMIOLA_INLINE Lanes log1p_of(Lanes e) {
  const Lanes s = e / (e + 2.0f);
  const Lanes q = s * s;
  Lanes p = q * (1 / 11.0f) + 1 / 9.0f;
  p = p * q + 1 / 7.0f;
  p = p * q + 1 / 5.0f;
  p = p * q + 1 / 3.0f;
  p = p * q + 1.0f;
  return 2.0f * s * p;
}

// Computes gains[j] from z[j] = x.y_j, and adds the losses to the lanes of `loss`. Both arrays must
// be padded to a multiple of kLanes.
HEMIOLA_INLINE void compute_gains(const float* z, const unsigned* outputs, size_t n, float rate,
                                  float* gains, Lanes& loss) {
  for (size_t j = 0; j < n; j += kLanes) {
    LaneBits mask{};
    for (size_t i = 0; i < kLanes; ++i) {
      mask[i] = j + i < n && (j + i == 0 || outputs[j + i] != outputs[0]) ? -1 : 0;
    }
    Lanes sign = Lanes{} - 1.0f;
    if (j == 0) sign[0] = 1;
    const Lanes v = sign * *reinterpret_cast<const Pack<kLanes>::Place*>(z + j);
    const Lanes zero{};
    const Lanes minus_abs = v < zero ? v : -v;
    const Lanes e = exp_of(minus_abs);
    const Lanes r = 1.0f / (1.0f + e);
    const Lanes gain = rate * sign * (v < zero ? r : e * r);
    const Lanes lane_loss = log1p_of(e) - (v < zero ? v : zero);
    *reinterpret_cast<Pack<kLanes>::Place*>(gains + j) = (Lanes)((LaneBits)gain & mask);
    loss += (Lanes)((LaneBits)lane_loss & mask);
  }
}

// y_j += gain_j x and x += sum of gain_j y_j, row after row.
template <size_t J>
struct UpdateRows {
  float* x;
  float* const* y;
  const float* gains;
  size_t n;

  template <size_t W>
  HEMIOLA_INLINE void run(size_t i) {
    const size_t rows = J > 0 ? J : n;
    HEMIOLA_LOAD(W, a, x + i);
    typename Pack<W>::Value sum = a;
    for (size_t j = 0; j < rows; ++j) {
      HEMIOLA_LOAD(W, b, y[j] + i);
      sum += gains[j] * b;
      HEMIOLA_STORE(W, y[j] + i, b + gains[j] * a);
    }
    HEMIOLA_STORE(W, x + i, sum);
  }
};

template <size_t J>
HEMIOLA_INLINE void fetch_group(const Word2VecGroups& groups, size_t g, const RowPlaces& output,
                                size_t dim) {
  const size_t width = J > 0 ? J : groups.width;
  const unsigned* outputs = groups.outputs + g * width;
  for (size_t j = 0; j < width; ++j) fetch<1>(output[outputs[j]], dim);
}

// K is the number of columns and J that of the output rows in a group, or 0 if the number is not
// known at compile time.
template <size_t K, size_t J>
double train_all(const Word2VecGroups& groups, RowPlaces input, RowPlaces output,
                 const Word2VecStep& step) {
  const size_t dim = K > 0 ? K : step.dim;
  const size_t width = J > 0 ? J : groups.width;
  const float rate = step.rate;
  constexpr size_t kPaddedWidth = J > 0 ? (J + kLanes - 1) / kLanes * kLanes : kWord2VecMaxWidth;
  float* y[kPaddedWidth];
  float z[kPaddedWidth] = {}, gains[kPaddedWidth];
  size_t pair = 0;
  Lanes loss{};
  double sum = 0;
  for (size_t g = 0; g < groups.size; ++g) {
    if (g + kAhead < groups.size) fetch_group<J>(groups, g + kAhead, output, dim);
    const unsigned* outputs = groups.outputs + g * width;
    for (size_t j = 0; j < width; ++j) y[j] = output[outputs[j]];
    const size_t count = groups.counts ? groups.counts[g] : 1;
    for (size_t i = 0; i < count; ++i, ++pair) {
      float* x = input[groups.inputs[pair]];
      all_products<J>(x, y, width, dim, z);
      compute_gains(z, outputs, width, rate, gains, loss);
      UpdateRows<J> update{x, y, gains, width};
      sweep<kWidth>(dim, 0, update);
    }
    if (g % 256 == 255) {  // a float sum would lose small terms
      sum += sum_of<kLanes>(loss);
      loss = Lanes{};
    }
  }
  return sum + sum_of<kLanes>(loss);
}

template <size_t K>
double dispatch_on_width(const Word2VecGroups& groups, RowPlaces input, RowPlaces output,
                         const Word2VecStep& step) {
  if (groups.width == 6) return train_all<K, 6>(groups, input, output, step);
  return train_all<K, 0>(groups, input, output, step);
}

double train(const Word2VecGroups& groups, const RowPlaces& input, const RowPlaces& output,
             const Word2VecStep& step) {
  switch (step.dim) {
    case 100:
      return dispatch_on_width<100>(groups, input, output, step);
    case 128:
      return dispatch_on_width<128>(groups, input, output, step);
    case 200:
      return dispatch_on_width<200>(groups, input, output, step);
    default:
      return dispatch_on_width<0>(groups, input, output, step);
  }
}

double gains_of(const float* x, const float* const* rows, const unsigned* outputs, size_t width,
                const Word2VecStep& step, float* gains) {
  float z[kWord2VecMaxWidth] = {}, padded[kWord2VecMaxWidth];
  Lanes loss{};
  if (width == 6) {
    all_products<6>(x, rows, width, step.dim, z);
  } else {
    all_products<0>(x, rows, width, step.dim, z);
  }
  compute_gains(z, outputs, width, step.rate, padded, loss);
  for (size_t j = 0; j < width; ++j) gains[j] = padded[j];
  return sum_of<kLanes>(loss);
}

void dots(const float* x, const float* ys, size_t stride, size_t n, size_t dim, float* products) {
  constexpr size_t kRows = 8;
  const float* y[kRows];
  size_t j = 0;
  for (; j + kRows <= n; j += kRows) {
    for (size_t i = 0; i < kRows; ++i) y[i] = ys + (j + i) * stride;
    products_of<kRows>(x, y, dim, products + j);
  }
  for (; j < n; ++j) {
    y[0] = ys + j * stride;
    products_of<1>(x, y, dim, products + j);
  }
}

constexpr Word2VecKernels kKernels = {train, gains_of, dots};

}  // namespace

constinit const Word2VecKernels Word2VecKernels::HEMIOLA_SIMD = kKernels;

}  // namespace hemiola
