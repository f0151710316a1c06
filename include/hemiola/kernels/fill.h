// Random rows as fast as memory can be written, for initial values, generated data and
// dropout.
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
