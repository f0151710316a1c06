// The loops that go over every value of a step's sums. This header must not contain inline
// functions, because it is compiled once for each instruction set.
#pragma once

#include <cstddef>
#include <cstdint>

namespace hemiola::steps {

// One or more arrays of sums, which need not be aligned.
struct SumTerms {
  const std::byte* const* arrays;
  size_t count;
};

struct SumKernels {
  static const SumKernels baseline, avx2, avx512;

  // These add weight * values[i] to sum[i], or overwrite sum[i] if `first` is set. They return the
  // biased IEEE 754 exponent of the product with the largest magnitude (fixed_point.h).
  //
  // `top` is Range::top(). Products are rounded towards zero, equally on every machine. The sums
  // are in two's complement, and are declared unsigned so that addition wraps around. A sum is
  // meaningless if it does not fit in int64_t, or if the exponent of a product exceeds `top`.
  int (*add_fixed)(uint64_t* sum, const float* values, size_t count, float weight, int top,
                   bool first) = nullptr;
  int (*add_float)(float* sum, const float* values, size_t count, float weight,
                   bool first) = nullptr;

  // total[i] becomes the sum of the terms' values i.
  void (*combine_fixed)(std::byte* total, SumTerms terms, size_t count) = nullptr;
  void (*combine_float)(std::byte* total, SumTerms terms, size_t count) = nullptr;
  // result[i] becomes float(double(that sum) * factor).
  void (*finish_fixed)(float* result, SumTerms terms, size_t count, double factor) = nullptr;
  void (*finish_float)(float* result, SumTerms terms, size_t count, double factor) = nullptr;
};

}  // namespace hemiola::steps
