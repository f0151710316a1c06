// Kernels that fill an array with random numbers or apply dropout to it. There is one set of them
// for each instruction set, and fill.h selects the set for this machine. This header must not
// contain inline functions, because files that are compiled for different instruction sets include
// it, and the linker might keep a copy with instructions that the machine lacks.
#pragma once

#include <cstddef>

namespace hemiola {

// Each kernel works on a row (an array) of n floats, and `place` is the seed of that row. Value i
// is computed from 24 random bits, depends only on `place`, i and the parameters of the
// distribution, and is bitwise equal on every machine. Rows with different seeds are independent.
struct FillKernels {
  // `plain` is a scalar reference for tests, and `baseline` uses only the vector instructions that
  // every supported processor has (kernels/vec.h).
  static const FillKernels plain, baseline, avx2, avx512;

  // Uniform between low and high.
  void (*uniform)(float* out, size_t n, unsigned long place, float low, float high) = nullptr;

  // Normally distributed, and within 5.3 standard deviations of the mean.
  void (*normal)(float* out, size_t n, unsigned long place, float mean, float deviation) = nullptr;

  // Dropout: a value becomes 0 with probability `share`, else it is divided by 1 - share.
  void (*drop)(float* x, size_t n, unsigned long place, float share) = nullptr;
};

}  // namespace hemiola
