// The SIMD kernels of the codecs. Multiplications and additions are not fused (-ffp-contract=off),
// because results would otherwise differ in the last bit between instruction sets.
#include "hemiola/codec/kernels.h"
#include "hemiola/unstable/kernels/vec_pack.h"

namespace hemiola {
namespace {

constexpr size_t W = kWidth;
constexpr size_t kWords = 8;  // the 32-bit words in a block

using F = Pack<W>::Value;
using I = Pack<W>::Bits;
typedef unsigned U __attribute__((vector_size(W * 4)));
typedef unsigned Words __attribute__((vector_size(W * 4 < 32 ? W * 4 : 32)));
typedef unsigned UnalignedWords
    __attribute__((vector_size(W * 4 < 32 ? W * 4 : 32), aligned(1), may_alias));

HEMIOLA_INLINE F load(const float* x) { return *reinterpret_cast<const Pack<W>::Place*>(x); }
HEMIOLA_INLINE void store(float* to, F x) { *reinterpret_cast<Pack<W>::Place*>(to) = x; }
HEMIOLA_INLINE F splat(float x) { return F{} + x; }
HEMIOLA_INLINE size_t smaller(size_t a, size_t b) { return a < b ? a : b; }

HEMIOLA_INLINE U lane_indices() {
  U u{};
  for (unsigned j = 0; j < W; ++j) u[j] = j;
  return u;
}

constexpr float kInfinity = __builtin_inff();

struct Set {
  HEMIOLA_INLINE void operator()(float* to, F y) const { store(to, y); }
  HEMIOLA_INLINE void scalar(float* to, float y) const { *to = y; }
};

struct Add {
  float weight;
  HEMIOLA_INLINE void operator()(float* to, F y) const { store(to, load(to) + weight * y); }
  HEMIOLA_INLINE void scalar(float* to, float y) const { *to += weight * y; }
};

template <class Decode>
HEMIOLA_INLINE void put_into(const DecodeInto& into, const Decode& decode) {
  if (into.add) {
    decode(Add{into.weight});
  } else {
    decode(Set{});
  }
}

// ---- codes and their values ----------------------------------------------------------------

// 24 random bits for each index (the finaliser "triple32" without its third round, by C. Wellons,
// with the second half of the key between the rounds).
HEMIOLA_INLINE I random_bits(U index, unsigned key_low, unsigned key_high) {
  U x = index * 0x9e3779b1u + key_low;
  x ^= x >> 16;
  x *= 0x21f0aaadu;
  x ^= key_high;
  x ^= x >> 15;
  x *= 0xd35a2d97u;
  x ^= x >> 15;
  return (I)(x >> 8);
}

struct LevelCode {
  float max_level, inverse_step;
  unsigned key_low, key_high;

  HEMIOLA_INLINE I operator()(const float* at, unsigned index) const {
    const I bits = (I)load(at);
    const I negative = bits >> 31;
    F a = (F)(bits & 0x7fffffff) * inverse_step;
    a = a < max_level ? a : splat(max_level);
    I level = __builtin_convertvector(a, I);
    const I fraction =
        __builtin_convertvector((a - __builtin_convertvector(level, F)) * 0x1p24f, I);
    level -= random_bits(lane_indices() + index, key_low, key_high) < fraction;
    return (level ^ negative) - negative;
  }
};

template <unsigned B>
struct LevelValue {
  float step;
  HEMIOLA_INLINE F operator()(U code_in_top_bits) const {
    return __builtin_convertvector((I)code_in_top_bits >> (32 - B), F) * step;
  }
};

struct SignCode {
  HEMIOLA_INLINE I operator()(const float* at, unsigned) const { return (I)load(at) >> 31; }
};

struct SignValue {
  int step;  // the bit pattern of the float
  HEMIOLA_INLINE F operator()(U code_in_top_bits) const {
    return (F)(((I)code_in_top_bits & (int)0x80000000) | step);
  }
};

// ---- packing -------------------------------------------------------------------------------

// A register of 16 lanes holds the words of the two halves of a block side by side. These functions
// are templates because their lane numbers would not compile for narrower registers.
template <unsigned B, class Wide>
HEMIOLA_INLINE void store_halves(unsigned char* out, Wide sum) {
  const auto low = __builtin_shufflevector(sum, sum, 0, 1, 2, 3, 4, 5, 6, 7);
  const auto high = __builtin_shufflevector(sum, sum, 8, 9, 10, 11, 12, 13, 14, 15);
  *reinterpret_cast<UnalignedWords*>(out) = low | high << B;
}

template <unsigned B, class Wide, class Eight>
HEMIOLA_INLINE Wide halves_of(Eight w) {
  return __builtin_shufflevector(w, w >> B, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15);
}

template <unsigned B, class Code>
HEMIOLA_INLINE void pack_block(const float* x, unsigned index, const Code& code,
                               unsigned char* out) {
  constexpr int mask = (1 << B) - 1;
  if constexpr (W == 16) {
    U sum{};
    for (unsigned k = 0; k < 16 / B; ++k) {
      sum |= (U)(code(x + 16 * k, index + 16 * k) & mask) << (2 * B * k);
    }
    store_halves<B>(out, sum);
  } else {
    for (unsigned first = 0; first < kWords; first += W) {
      U sum{};
      for (unsigned k = 0; k < 32 / B; ++k) {
        const unsigned at = static_cast<unsigned>(kWords) * k + first;
        sum |= (U)(code(x + at, index + at) & mask) << (B * k);
      }
      __builtin_memcpy(out + 4 * first, &sum, sizeof(sum));
    }
  }
}

template <unsigned B, class Value, class Put>
HEMIOLA_INLINE void unpack_block(const unsigned char* in, const Value& value, const Put& put,
                                 float* out) {
  if constexpr (W == 16) {
    const U both = halves_of<B, U>(Words(*reinterpret_cast<const UnalignedWords*>(in)));
    for (unsigned k = 0; k < 16 / B; ++k) {
      put(out + 16 * k, value(both << (32 - B - 2 * B * k)));
    }
  } else {
    for (unsigned first = 0; first < kWords; first += W) {
      U words;
      __builtin_memcpy(&words, in + 4 * first, sizeof(words));
      for (unsigned k = 0; k < 32 / B; ++k) {
        put(out + kWords * k + first, value(words << (32 - B - B * k)));
      }
    }
  }
}

// The values of an incomplete last block are packed into a buffer and then stored consecutively.
template <unsigned B, class Code>
void pack_rest(const float* x, size_t n, unsigned index, const Code& code, unsigned char* out) {
  float padded[kWords * 32 / B] = {};
  __builtin_memcpy(padded, x, n * sizeof(float));
  unsigned words[kWords];
  pack_block<B>(padded, index, code, reinterpret_cast<unsigned char*>(words));
  __builtin_memset(out, 0, (n * B + 7) / 8);
  for (size_t i = 0; i < n; ++i) {
    const unsigned value = words[i % kWords] >> (i / kWords * B) & ((1u << B) - 1);
    out[i * B / 8] = static_cast<unsigned char>(out[i * B / 8] | value << (i * B % 8));
  }
}

template <unsigned B, class Value, class Put>
void unpack_rest(const unsigned char* in, size_t n, const Value& value, const Put& put,
                 float* out) {
  unsigned words[kWords] = {};
  for (size_t i = 0; i < n; ++i) {
    const unsigned code = in[i * B / 8] >> (i * B % 8) & ((1u << B) - 1);
    words[i % kWords] |= code << (i / kWords * B);
  }
  float padded[kWords * 32 / B];
  unpack_block<B>(reinterpret_cast<unsigned char*>(words), value, Set{}, padded);
  for (size_t i = 0; i < n; ++i) put.scalar(out + i, padded[i]);
}

template <unsigned B, class Code>
HEMIOLA_INLINE void pack_bucket(const float* x, size_t n, unsigned index, const Code& code,
                                unsigned char* out) {
  constexpr size_t kBlock = kWords * 32 / B;
  size_t i = 0;
  for (; i + kBlock <= n; i += kBlock, out += 32) {
    pack_block<B>(x + i, index + static_cast<unsigned>(i), code, out);
  }
  if (i < n) pack_rest<B>(x + i, n - i, index + static_cast<unsigned>(i), code, out);
}

template <unsigned B, class Value, class Put>
HEMIOLA_INLINE void unpack_bucket(const unsigned char* in, size_t n, const Value& value,
                                  const Put& put, float* out) {
  constexpr size_t kBlock = kWords * 32 / B;
  size_t i = 0;
  for (; i + kBlock <= n; i += kBlock, in += 32) unpack_block<B>(in, value, put, out + i);
  if (i < n) unpack_rest<B>(in, n - i, value, put, out + i);
}

// ---- the step of a bucket ------------------------------------------------------------------

HEMIOLA_INLINE float largest_in(const float* x, size_t n) {
  // Magnitudes compare as integers in the same order as floats, and values that are not finite
  // compare highest.
  I lane_max{};
  size_t i = 0;
  for (; i + W <= n; i += W) {
    const I bits = (I)load(x + i) & 0x7fffffff;
    lane_max = bits > lane_max ? bits : lane_max;
  }
  int largest = 0;
  for (size_t j = 0; j < W; ++j) largest = lane_max[j] > largest ? lane_max[j] : largest;
  for (; i < n; ++i) {
    const int bits = __builtin_bit_cast(int, x[i]) & 0x7fffffff;
    largest = bits > largest ? bits : largest;
  }
  return __builtin_bit_cast(float, largest);
}

HEMIOLA_INLINE float step_of(float largest, float levels) {
  if (!(largest < kInfinity)) return __builtin_nanf("");
  if (largest == 0) return 0;
  return (largest < 0x1p-100f ? 0x1p-100f : largest) / levels;
}

HEMIOLA_INLINE void sum_magnitudes(const float* x, size_t n, float* sums) {
  F sum[16 / W] = {};
  const auto accumulate = [&](const float* a) {
    for (size_t j = 0; j < 16 / W; ++j) {
      const F v = load(a + j * W);
      sum[j] += (F)((I)v & 0x7fffffff);
    }
  };
  size_t i = 0;
  for (; i + 16 <= n; i += 16) accumulate(x + i);
  if (i < n) {
    float a[16] = {};
    __builtin_memcpy(a, x + i, (n - i) * sizeof(float));
    accumulate(a);
  }
  for (size_t j = 0; j < 16 / W; ++j) store(sums + j * W, sum[j]);
}

HEMIOLA_INLINE double total(const float* sums) {
  double sum = 0;
  for (size_t j = 0; j < 16; ++j) sum += sums[j];
  return sum;
}

// ---- the kernels ---------------------------------------------------------------------------

template <unsigned B>
void quantise_to(const float* x, size_t n, size_t bucket, uint64_t key, unsigned char* steps,
                 unsigned char* codes) {
  constexpr float kMax = (1 << (B - 1)) - 1;
  for (size_t i = 0; i < n; i += bucket) {
    const size_t count = smaller(bucket, n - i);
    const float step = step_of(largest_in(x + i, count), kMax);
    __builtin_memcpy(steps + i / bucket * sizeof(float), &step, sizeof(float));
    const LevelCode code{kMax, step > 0 ? 1 / step : 0.0f, static_cast<unsigned>(key),
                         static_cast<unsigned>(key >> 32)};
    pack_bucket<B>(x + i, count, static_cast<unsigned>(i), code, codes + i * B / 8);
  }
}

void quantise(const float* x, size_t n, unsigned bits, size_t bucket, uint64_t key,
              unsigned char* steps, unsigned char* codes) {
  if (bits == 2) return quantise_to<2>(x, n, bucket, key, steps, codes);
  if (bits == 4) return quantise_to<4>(x, n, bucket, key, steps, codes);
  quantise_to<8>(x, n, bucket, key, steps, codes);
}

HEMIOLA_INLINE float step_at(const unsigned char* steps, size_t bucket_number) {
  float step;
  __builtin_memcpy(&step, steps + bucket_number * sizeof(float), sizeof(float));
  return step;
}

template <unsigned B, class Put>
void dequantise_to(const unsigned char* steps, const unsigned char* codes, size_t n, size_t bucket,
                   const Put& put, float* out) {
  for (size_t i = 0; i < n; i += bucket) {
    const LevelValue<B> value{step_at(steps, i / bucket)};
    unpack_bucket<B>(codes + i * B / 8, smaller(bucket, n - i), value, put, out + i);
  }
}

void dequantise(const unsigned char* steps, const unsigned char* codes, size_t n, unsigned bits,
                size_t bucket, const DecodeInto& into) {
  put_into(into, [=](const auto& put) {
    if (bits == 2) return dequantise_to<2>(steps, codes, n, bucket, put, into.out);
    if (bits == 4) return dequantise_to<4>(steps, codes, n, bucket, put, into.out);
    dequantise_to<8>(steps, codes, n, bucket, put, into.out);
  });
}

void signs(const float* x, size_t n, size_t bucket, unsigned char* steps, unsigned char* codes) {
  for (size_t i = 0; i < n; i += bucket) {
    const size_t count = smaller(bucket, n - i);
    float sums[16];
    sum_magnitudes(x + i, count, sums);
    float mean = static_cast<float>(total(sums) / static_cast<double>(count));
    if (!(mean < kInfinity)) mean = __builtin_nanf("");
    __builtin_memcpy(steps + i / bucket * sizeof(float), &mean, sizeof(float));
    pack_bucket<1>(x + i, count, 0, SignCode{}, codes + i / 8);
  }
}

void from_signs(const unsigned char* steps, const unsigned char* codes, size_t n, size_t bucket,
                const DecodeInto& into) {
  put_into(into, [=](const auto& put) {
    for (size_t i = 0; i < n; i += bucket) {
      const SignValue value{__builtin_bit_cast(int, step_at(steps, i / bucket)) & 0x7fffffff};
      unpack_bucket<1>(codes + i / 8, smaller(bucket, n - i), value, put, into.out + i);
    }
  });
}

HEMIOLA_INLINE void put_half(float x, unsigned char* at) {
  const int bits = __builtin_bit_cast(int, x);
  const int nan = x != x ? 0x400000 : 0;
  const int rounding = nan ? 0 : 0x7fff + (bits >> 16 & 1);
  const auto half = static_cast<unsigned short>(((bits | nan) + rounding) >> 16);
  __builtin_memcpy(at, &half, sizeof half);
}

HEMIOLA_INLINE float half_at(const unsigned char* at) {
  unsigned short half;
  __builtin_memcpy(&half, at, sizeof half);
  return __builtin_bit_cast(float, static_cast<unsigned>(half) << 16);
}

void to_bf16(const float* x, size_t n, unsigned char* halves) {
  for (size_t i = 0; i < n; ++i) put_half(x[i], halves + 2 * i);
}

void from_bf16(const unsigned char* halves, size_t n, const DecodeInto& into) {
  put_into(into, [=](const auto& put) {
    for (size_t i = 0; i < n; ++i) put.scalar(into.out + i, half_at(halves + 2 * i));
  });
}

// Visits each value with its base and its index in the message.
template <class Each>
HEMIOLA_INLINE void each_value(const BasedRows r, const Each& f) {
  const auto run = [&](size_t from, size_t at, size_t n) {
    float* __restrict values = r.values + from;
    float* __restrict base = r.base + from;
#ifndef __clang__
#pragma GCC ivdep
#endif
    for (size_t i = 0; i < n; ++i) f(values[i], base[i], at + i);
  };
  if (!r.keys && r.stride == r.width) return run(0, 0, r.rows * r.width);
  for (size_t k = 0; k < r.rows; ++k) {
    const size_t from = (r.keys ? r.keys[k] : k) * r.stride;
    r.width == 2 ? run(from, 2 * k, 2) : run(from, k * r.width, r.width);
  }
}

void changes_to_bf16(const BasedRows& rows, unsigned char* halves) {
  each_value(rows,
             [=](float value, float base, size_t at) { put_half(value - base, halves + 2 * at); });
}

void changes_from_bf16(const unsigned char* halves, const BasedRows& rows) {
  each_value(rows, [=](float& value, float& base, size_t at) {
    value = base += half_at(halves + 2 * at);
  });
}

void axpy(float* y, float a, const float* x, size_t n) {
  for (size_t i = 0; i < n; ++i) y[i] += a * x[i];
}

constexpr CodecKernels kKernels = {quantise,        dequantise,        signs,
                                   from_signs,      to_bf16,           from_bf16,
                                   changes_to_bf16, changes_from_bf16, axpy};

}  // namespace

constinit const CodecKernels CodecKernels::HEMIOLA_SIMD = kKernels;

}  // namespace hemiola
