// The addresses of contiguous or scattered rows, so that one kernel serves both without copying.
#pragma once

#include <cstddef>

namespace hemiola {

// Row i is at[i], or base + i * stride when `at` is null.
struct RowPlaces {
  float* const* at = nullptr;
  float* base = nullptr;
  size_t stride = 0;

  // Always inlined, because kernels are compiled once for each instruction set (see vec_kernels.h).
  [[gnu::always_inline]] float* operator[](size_t i) const {
    return at ? at[i] : base + i * stride;
  }
};

}  // namespace hemiola
