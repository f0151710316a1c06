// The kernels behind vec.h.
//
// A file that is compiled for several instruction sets must not include headers with inline
// functions, because the linker might keep the copy with instructions that the machine lacks. This
// header therefore contains only declarations.
#pragma once

#include <cstddef>

namespace hemiola {

// For all kernels: n may be 0, pointers need no alignment, and ranges do not overlap unless a
// kernel's comment allows it. Other threads may read or change the same floats meanwhile: a kernel
// reads and writes each float once, and the last writer wins. No kernel calls other code, blocks or
// throws.
struct VecKernels {
  // See kernels_for() in vec.h.
  static const VecKernels plain, baseline, avx2, avx512;

  void (*copy)(float* to, const float* from, size_t n) = nullptr;
  void (*add)(float* to, const float* from, size_t n) = nullptr;            // to += from
  void (*subtract)(float* to, const float* from, size_t n) = nullptr;       // to -= from
  void (*axpy)(float* to, float a, const float* from, size_t n) = nullptr;  // to += a * from
  float (*dot)(const float* x, const float* y, size_t n) = nullptr;

  // Extracts a copy's local changes: delta = value - base, then base = value. Returns whether any
  // delta has a nonzero bit, as even -0.0 does.
  bool (*take_delta)(const float* value, float* base, float* delta, size_t n) = nullptr;

  // Updates a copy and keeps its local changes: value = fresh + (value - base), then base = fresh.
  void (*refresh)(float* value, float* base, const float* fresh, size_t n) = nullptr;

  // to = also = (x + y) * by, rounded identically on every machine. `also` may be x or y itself.
  void (*add_and_scale)(float* to, float* also, const float* x, const float* y, float by,
                        size_t n) = nullptr;
  // Compares the bits, not the numeric values.
  bool (*equal)(const float* x, const float* y, size_t n);
  // No value is NaN or infinite.
  bool (*all_finite)(const float* x, size_t n);
};

}  // namespace hemiola
