// The loops that add the gradient tensor of one micro-batch to the sum of the gradients that a node
// has computed in this step. The sum is in fixed or floating point. There is one version of the
// loops for each SIMD instruction set (kernels/vec.h). This header must not contain inline
// functions, because it is compiled once for each instruction set.
#pragma once

#include <cstddef>
#include <cstdint>

namespace hemiola::steps {

// Both functions add weight * values[i] to sum[i], or overwrite sum[i] if `first` is set. They
// return the biased IEEE 754 exponent of the product with the largest magnitude (fixed_point.h).
struct SumKernels {
  // One for each instruction set. `baseline` needs neither AVX2 nor AVX-512.
  static const SumKernels baseline, avx2, avx512;

  // `top` sets the fixed-point scale: a product whose biased exponent is `top` becomes an integer
  // of a magnitude between 2^62 and 2^63 (Range::top() in fixed_point.h). Products are rounded
  // towards zero, to the same integers on every machine. Each sum[i] is a signed integer in two's
  // complement, and is declared unsigned so that addition wraps around. It is meaningless if the
  // true sum does not fit in int64_t, or if the biased exponent of a product exceeds `top`.
  int (*add_fixed)(uint64_t* sum, const float* values, size_t count, float weight, int top,
                   bool first) = nullptr;
  int (*add_float)(float* sum, const float* values, size_t count, float weight,
                   bool first) = nullptr;
};

}  // namespace hemiola::steps
