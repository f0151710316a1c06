// Vectorised random numbers for initial values, synthetic data and dropout. The generator is
// counter-based, so that every node can compute any initial row without communication.
#pragma once

#include "hemiola/unstable/kernels/fill_kernels.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {

// Returns the best variant for this processor. All variants give the same bits. Thread-safe.
inline const FillKernels& fill() {
  static const FillKernels& chosen = kernels_for<FillKernels>();
  return chosen;
}

}  // namespace hemiola
