// The loops that add a micro-batch's gradient to a node's sum. This header must not contain inline
// functions, because it is compiled once for each instruction set.
#pragma once

#include <cstddef>
#include <cstdint>

namespace hemiola::steps {

// Both functions add weight * values[i] to sum[i], or overwrite sum[i] if `first` is set. They
// return the biased IEEE 754 exponent of the product with the largest magnitude (fixed_point.h).
struct SumKernels {
  static const SumKernels baseline, avx2, avx512;

  // `top` is Range::top(). Products are rounded towards zero, equally on every machine. The sums
  // are in two's complement, and are declared unsigned so that addition wraps around. A sum is
  // meaningless if it does not fit in int64_t, or if the exponent of a product exceeds `top`.
  int (*add_fixed)(uint64_t* sum, const float* values, size_t count, float weight, int top,
                   bool first) = nullptr;
  int (*add_float)(float* sum, const float* values, size_t count, float weight,
                   bool first) = nullptr;
};

}  // namespace hemiola::steps
