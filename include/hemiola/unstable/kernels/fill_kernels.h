// The kernels behind fill.h. This header must not contain inline functions (see vec_kernels.h).
#pragma once

#include <cstddef>

namespace hemiola {

// `place` is the seed of the row. Value i has 24 random bits, and depends only on `place`, i and
// the parameters of the distribution. Rows with different seeds are independent.
struct FillKernels {
  // See kernels_for() in vec.h.
  static const FillKernels plain, baseline, avx2, avx512;

  // Uniform between low and high.
  void (*uniform)(float* out, size_t n, unsigned long place, float low, float high) = nullptr;

  // Normally distributed, and within 5.3 standard deviations of the mean.
  void (*normal)(float* out, size_t n, unsigned long place, float mean, float deviation) = nullptr;

  // Dropout: a value becomes 0 with probability `share`, else it is divided by 1 - share.
  void (*drop)(float* x, size_t n, unsigned long place, float share) = nullptr;
};

}  // namespace hemiola
