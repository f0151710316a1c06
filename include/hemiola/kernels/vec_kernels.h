// Float kernels for one instruction set, as pointers. Files that are compiled for several
// instruction sets may include only headers without inline functions: the linker keeps one copy of
// each, perhaps one that this machine cannot run.
#pragma once

#include <cstddef>

namespace hemiola {

// For all kernels: n may be 0, pointers need no alignment, and ranges do not overlap unless allowed
// below. Other threads may read or change the same floats meanwhile: a kernel reads and writes each
// float once, and the last writer wins. No kernel calls out, blocks or throws.
struct VecKernels {
  static const VecKernels plain, baseline, avx2, avx512;  // kernels/vec.h

  void (*copy)(float* to, const float* from, size_t n) = nullptr;
  void (*add)(float* to, const float* from, size_t n) = nullptr;            // to += from
  void (*subtract)(float* to, const float* from, size_t n) = nullptr;       // to -= from
  void (*axpy)(float* to, float a, const float* from, size_t n) = nullptr;  // to += a * from
  float (*dot)(const float* x, const float* y, size_t n) = nullptr;

  // delta = value - base, then base = value. Returns whether any delta differs from +0.
  bool (*take_delta)(const float* value, float* base, float* delta, size_t n) = nullptr;

  // A new base; what was added to value since the last one is kept: value = fresh + (value - base),
  // then base = fresh.
  void (*refresh)(float* value, float* base, const float* fresh, size_t n) = nullptr;

  // to = also = (x + y) * by, rounded alike on every machine. `also` may be x or y itself.
  void (*add_and_scale)(float* to, float* also, const float* x, const float* y, float by,
                        size_t n) = nullptr;
  // Bit by bit.
  bool (*equal)(const float* x, const float* y, size_t n);
  // No value is NaN or infinite.
  bool (*all_finite)(const float* x, size_t n);
};

}  // namespace hemiola
