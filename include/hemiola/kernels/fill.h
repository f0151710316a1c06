// Vectorised random numbers for initial values, generated data and dropout.
//
// Every node must be able to compute any row of initial parameters without communication, so the
// generator is counter-based: a value depends only on a seed and its index (fill_kernels.h).
//
//   fill().normal(row, length, seed_of_row, 0.0f, 0.1f);  // mean 0, standard deviation 0.1
#pragma once

#include "hemiola/kernels/fill_kernels.h"
#include "hemiola/kernels/vec.h"

namespace hemiola {

// All instruction sets give the same bits. Thread safety: any thread, at any time.
inline const FillKernels& fill() {
  static const FillKernels& chosen = kernels_for<FillKernels>();
  return chosen;
}

}  // namespace hemiola
