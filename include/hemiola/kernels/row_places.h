// The addresses of the rows of parameters on which a kernel (a vectorised numerical routine) works.
//
// Rows are contiguous in a local matrix, but scattered when they come from a table, which is a
// matrix whose rows are distributed over the nodes. RowPlaces describes both cases, so that one
// kernel serves both without copying.
#pragma once

#include <cstddef>

namespace hemiola {

// Row i is at[i], or base + i * stride when `at` is null.
struct RowPlaces {
  float* const* at = nullptr;
  float* base = nullptr;
  size_t stride = 0;

  // Always inlined, because kernels are compiled once for each instruction set. The linker would
  // keep only one out-of-line copy of this function, and that copy might use instructions that the
  // CPU lacks (see vec_kernels.h).
  [[gnu::always_inline]] float* operator[](size_t i) const {
    return at ? at[i] : base + i * stride;
  }
};

}  // namespace hemiola
