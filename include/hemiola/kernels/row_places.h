// Where a kernel finds its rows. No inline functions here, see vec_kernels.h.
#pragma once

#include <cstddef>

namespace hemiola {

// Row i is at[i], or base + i * stride when `at` is null.
struct RowPlaces {
  float* const* at = nullptr;
  float* base = nullptr;
  size_t stride = 0;

  // Always inlined: files that are compiled per instruction set must leak no function.
  [[gnu::always_inline]] float* operator[](size_t i) const {
    return at ? at[i] : base + i * stride;
  }
};

}  // namespace hemiola
