// Random numbers for rows, for one instruction set. No inline functions here, see vec_kernels.h.
#pragma once

#include <cstddef>

namespace hemiola {

// Value i is a pure function of (place, i, the two floats), with the same bits on every machine and
// 24 random bits. Rows with different places are independent.
struct FillKernels {
  static const FillKernels plain, baseline, avx2, avx512;  // kernels/vec.h

  // Uniform between low and high.
  void (*uniform)(float* out, size_t n, unsigned long place, float low, float high) = nullptr;

  // Within 5.3 standard deviations of the mean.
  void (*normal)(float* out, size_t n, unsigned long place, float mean, float deviation) = nullptr;

  // Dropout: a value becomes 0 with probability `share`, else it is divided by 1 - share.
  void (*drop)(float* x, size_t n, unsigned long place, float share) = nullptr;
};

}  // namespace hemiola
