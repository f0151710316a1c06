// The random number kernels of one instruction set; fill.h selects them. This header must not
// contain inline functions, because files that are compiled for different instruction sets include
// it (see vec_kernels.h).
#pragma once

#include <cstddef>

namespace hemiola {

// Each kernel works on a row of n floats, and `place` is the seed of that row. Value i has 24
// random bits, depends only on `place`, i and the parameters of the distribution, and is bitwise
// equal on every machine. Rows with different seeds are independent.
struct FillKernels {
  static const FillKernels plain, baseline, avx2, avx512;  // kernels/vec.h

  // Uniform between low and high.
  void (*uniform)(float* out, size_t n, unsigned long place, float low, float high) = nullptr;

  // Normally distributed, and within 5.3 standard deviations of the mean.
  void (*normal)(float* out, size_t n, unsigned long place, float mean, float deviation) = nullptr;

  // Dropout: a value becomes 0 with probability `share`, else it is divided by 1 - share.
  void (*drop)(float* x, size_t n, unsigned long place, float share) = nullptr;
};

}  // namespace hemiola
