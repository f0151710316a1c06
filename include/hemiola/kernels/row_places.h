// The addresses of the rows on which a kernel works.
//
// Rows are contiguous in a local matrix, but scattered when they come from a distributed table.
// RowPlaces describes both cases, so that one kernel serves both without copying.
#pragma once

#include <cstddef>

namespace hemiola {

// Row i is at[i], or base + i * stride when `at` is null.
struct RowPlaces {
  float* const* at = nullptr;
  float* base = nullptr;
  size_t stride = 0;

  // Always inlined, because code compiled per instruction set must not emit shared functions (see
  // vec_kernels.h).
  [[gnu::always_inline]] float* operator[](size_t i) const {
    return at ? at[i] : base + i * stride;
  }
};

}  // namespace hemiola
