// The inner loops of the codecs, compiled once per instruction set. All variants produce the same
// bytes and floats. This header must not include inline functions (see kernels/vec_kernels.h).
#pragma once

#include <cstddef>
#include <cstdint>

namespace hemiola {

// Where decoded values go: they replace the values at `out`, or are added to them with a weight.
struct DecodeInto {
  float* out = nullptr;
  bool add = false;
  float weight = 1;
};

// Rows of a matrix, and the same rows of its base. Row k is at keys[k] * stride, or at k * stride
// if `keys` is null. In encoded form the rows have no padding.
struct BasedRows {
  float *values, *base;
  const uint32_t* keys;
  size_t rows, width, stride;
};

// A value is encoded as a code of `bits` bits (2, 4 or 8). Each `bucket` consecutive values share
// one scale, their step, which `steps` holds as a float. The encoded bytes need no alignment.
//
// Packing: a block of 8 words of 32 bits holds 8 * 32 / bits values, with value i in word i % 8 at
// bit i / 8 * bits. The values after the last whole block of a bucket are packed consecutively,
// lowest bits first.
struct CodecKernels {
  // `plain` is a scalar reference for tests.
  static const CodecKernels plain, baseline, avx2, avx512;

  // Stochastic rounding: the code of x is the signed integer just below or above x / step, drawn so
  // that its expectation is x / step to within 2^-24. The random numbers depend only on the seed
  // `key` and the value's index. The step is max(largest magnitude, 2^-100) / (2^(bits-1) - 1). It
  // is 0 if all values are 0, and NaN if one is not finite.
  void (*quantise)(const float* x, size_t n, unsigned bits, size_t bucket, uint64_t key,
                   unsigned char* steps, unsigned char* codes) = nullptr;
  void (*dequantise)(const unsigned char* steps, const unsigned char* codes, size_t n,
                     unsigned bits, size_t bucket, const DecodeInto& into) = nullptr;

  // One bit for each sign (1: negative), packed likewise; the step of a bucket is the mean
  // magnitude of its values, or NaN when that is not finite.
  void (*signs)(const float* x, size_t n, size_t bucket, unsigned char* steps,
                unsigned char* codes) = nullptr;
  void (*from_signs)(const unsigned char* steps, const unsigned char* codes, size_t n,
                     size_t bucket, const DecodeInto& into) = nullptr;

  // Rounds to the nearest, with ties to even. NaN stays NaN.
  void (*to_bf16)(const float* x, size_t n, unsigned char* halves) = nullptr;
  void (*from_bf16)(const unsigned char* halves, size_t n, const DecodeInto& into) = nullptr;
  // Encodes the changes, values - base.
  void (*changes_to_bf16)(const BasedRows& rows, unsigned char* halves) = nullptr;
  // Decodes the changes in `halves`, adds them to the base, and sets the values to the new base.
  void (*changes_from_bf16)(const unsigned char* halves, const BasedRows& rows) = nullptr;

  void (*axpy)(float* y, float a, const float* x, size_t n) = nullptr;
};

// The size of every bucket is a multiple of this many values.
inline constexpr size_t kCodecBlock = 256;

}  // namespace hemiola
