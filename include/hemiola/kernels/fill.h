// Vectorised random numbers for the initial values of parameters, synthetic data and dropout.
//
// Every node must be able to compute any row of an initial parameter matrix without communication,
// so the generator is counter-based: a value depends only on a seed and its index (fill_kernels.h).
//
//   fill().normal(row, length, seed_of_row, 0.0f, 0.1f);  // mean 0, standard deviation 0.1
#pragma once

#include "hemiola/kernels/fill_kernels.h"
#include "hemiola/kernels/vec.h"

namespace hemiola {

// Returns the functions that fill an array with random numbers, in the version for the widest SIMD
// instruction set of this processor. All versions give the same numbers, bit for bit.
// Thread safety: any thread, at any time.
inline const FillKernels& fill() {
  static const FillKernels& chosen = kernels_for<FillKernels>();
  return chosen;
}

}  // namespace hemiola
