// The vectorised implementation of VecKernels, compiled once per instruction set.
#include "hemiola/unstable/kernels/vec_kernels.h"
#include "hemiola/unstable/kernels/vec_pack.h"

namespace hemiola {
namespace {

struct Subtract {
  float* to;
  const float* from;

  template <size_t W>
  HEMIOLA_INLINE void run(size_t i) {
    HEMIOLA_LOAD(W, x, from + i);
    HEMIOLA_LOAD(W, y, to + i);
    HEMIOLA_STORE(W, to + i, y - x);
  }
};

struct Axpy {
  float* to;
  float a;
  const float* from;

  template <size_t W>
  HEMIOLA_INLINE void run(size_t i) {
    HEMIOLA_LOAD(W, x, from + i);
    HEMIOLA_LOAD(W, y, to + i);
    HEMIOLA_STORE(W, to + i, y + a * x);
  }
};

struct TakeDelta {
  const float* value;
  float* base;
  float* delta;
  int any = 0;
  typename Pack<kWidth>::Bits wide{};

  template <size_t W>
  HEMIOLA_INLINE void run(size_t i) {
    HEMIOLA_LOAD(W, v, value + i);
    HEMIOLA_LOAD(W, b, base + i);
    const typename Pack<W>::Value d = v - b;
    HEMIOLA_STORE(W, delta + i, d);
    HEMIOLA_STORE(W, base + i, v);
    if constexpr (W == kWidth) {
      wide |= (typename Pack<W>::Bits)d;
    } else if constexpr (W > 1) {
      const auto bits = (typename Pack<W>::Bits)d;
      for (size_t j = 0; j < W; ++j) any |= bits[j];
    } else {
      any |= __builtin_bit_cast(int, d);
    }
  }
};

struct Refresh {
  float* value;
  float* base;
  const float* fresh;

  template <size_t W>
  HEMIOLA_INLINE void run(size_t i) {
    HEMIOLA_LOAD(W, v, value + i);
    HEMIOLA_LOAD(W, b, base + i);
    HEMIOLA_LOAD(W, f, fresh + i);
    HEMIOLA_STORE(W, value + i, f + (v - b));
    HEMIOLA_STORE(W, base + i, f);
  }
};

struct AddAndScale {
  float* to;
  float* also;
  const float* x;
  const float* y;
  float by;

  template <size_t W>
  HEMIOLA_INLINE void run(size_t i) {
    HEMIOLA_LOAD(W, a, x + i);
    HEMIOLA_LOAD(W, b, y + i);
    const typename Pack<W>::Value scaled = (a + b) * by;
    HEMIOLA_STORE(W, to + i, scaled);
    HEMIOLA_STORE(W, also + i, scaled);
  }
};

struct Dot {
  const float* x;
  const float* y;
  Total total;

  template <size_t W>
  HEMIOLA_INLINE void run(size_t i) {
    HEMIOLA_LOAD(W, a, x + i);
    HEMIOLA_LOAD(W, b, y + i);
    total.add<W>(a * b);
  }
};

void copy(float* to, const float* from, size_t n) {
  CopyPart part{to, from};
  sweep<kWidth>(n, 0, part);
}

void add(float* to, const float* from, size_t n) {
  AddPart part{to, from};
  sweep<kWidth>(n, 0, part);
}

void subtract(float* to, const float* from, size_t n) {
  Subtract part{to, from};
  sweep<kWidth>(n, 0, part);
}

void axpy(float* to, float a, const float* from, size_t n) {
  Axpy part{to, a, from};
  sweep<kWidth>(n, 0, part);
}

bool take_delta(const float* value, float* base, float* delta, size_t n) {
  TakeDelta part{value, base, delta};
  sweep<kWidth>(n, 0, part);
  for (size_t j = 0; j < kWidth; ++j) part.any |= part.wide[j];
  return part.any != 0;
}

void refresh(float* value, float* base, const float* fresh, size_t n) {
  Refresh part{value, base, fresh};
  sweep<kWidth>(n, 0, part);
}

void add_and_scale(float* to, float* also, const float* x, const float* y, float by, size_t n) {
  AddAndScale part{to, also, x, y, by};
  sweep<kWidth>(n, 0, part);
}

// Long rows use four accumulators, because each dependent addition takes four cycles.
float dot(const float* x, const float* y, size_t n) {
  constexpr size_t W = kWidth;
  Dot parts[4] = {{x, y}, {x, y}, {x, y}, {x, y}};
  size_t i = 0;
  for (; i + 4 * W <= n; i += 4 * W) {
    for (size_t j = 0; j < 4; ++j) parts[j].run<W>(i + j * W);
  }
  sweep<W>(n, i, parts[0]);
  Floats<W>& wide = parts[0].total.sums.wide;
  wide = (wide + parts[1].total.sums.wide) + (parts[2].total.sums.wide + parts[3].total.sums.wide);
  return parts[0].total.sum();
}

// Avoids memcmp, because the thread sanitizer would report the intended races on rows.
bool equal(const float* x, const float* y, size_t n) {
  int any = 0;
  for (size_t i = 0; i < n; ++i)
    any |= __builtin_bit_cast(int, x[i]) ^ __builtin_bit_cast(int, y[i]);
  return any == 0;
}

// Adding 1 to an exponent overflows into the sign bit only if all its bits are set.
bool all_finite(const float* x, size_t n) {
  unsigned signs = 0;
  for (size_t i = 0; i < n; ++i)
    signs |= (__builtin_bit_cast(unsigned, x[i]) & 0x7f800000u) + 0x00800000u;
  return signs >> 31 == 0;
}

constexpr VecKernels kKernels = {copy,       add,     subtract,      axpy,  dot,
                                 take_delta, refresh, add_and_scale, equal, all_finite};

}  // namespace

constinit const VecKernels VecKernels::HEMIOLA_SIMD = kKernels;

}  // namespace hemiola
