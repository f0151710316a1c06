// The inner loops of linear models, for each instruction set. This header must have no inline
// functions, because it is compiled for several instruction sets (kernels/vec_kernels.h).
#pragma once

#include "hemiola/unstable/kernels/row_places.h"

namespace hemiola {

// A feature's row holds its weight and, with AdaGrad, the sum of its squared gradients.
struct LinearStep {
  bool adagrad = false;
  float rate = 0;
  float l1 = 0;
  float l2 = 0;
  bool implicit = false;  // see simd.cc; only for the squared loss with AdaGrad
};

// One sparse example with n distinct features. `value` is null if all values are 1. `penalty` has a
// factor on each entry's penalties, and may be null if l1 and l2 are 0. The bias has no penalty.
struct LinearExample {
  const unsigned* index = nullptr;
  const float* value = nullptr;
  const float* penalty = nullptr;
  size_t n = 0;
  float* bias = nullptr;  // the row of the bias
};

// Scratch arrays with the entries of one example, then the bias, then padding. Each has n + 1
// floats, rounded up to a multiple of kLinearPadding.
struct LinearEntries {
  float* x = nullptr;        // the example's values
  float* penalty = nullptr;  // as in LinearExample
  float* weight = nullptr;   // as read_and_score() has read it from the row
  float* squares = nullptr;  // AdaGrad's sum of squared gradients, as read_and_score() has read it
  // compute_update() computes these two, and write_back() writes them to the rows.
  float* new_weight = nullptr;
  float* new_squares = nullptr;
};

inline constexpr size_t kLinearPadding = 16;

// The four phases of a gradient step on one example, in the order in which they are called.
struct LinearKernels {
  // `plain` is the scalar reference for tests, and `baseline` runs on any CPU.
  static const LinearKernels plain, baseline, avx2, avx512;

  void (*prefetch)(const unsigned* index, size_t n, const RowPlaces& rows) = nullptr;
  // Reads the example's rows into `entries` and returns the score: bias + sum of value * weight.
  float (*read_and_score)(const LinearExample& example, const RowPlaces& rows,
                          const LinearStep& step, const LinearEntries& entries) = nullptr;
  // Computes new weights from `slope`, the derivative of the loss with respect to the score.
  void (*compute_update)(size_t n, float slope, const LinearStep& step,
                         const LinearEntries& entries) = nullptr;
  void (*write_back)(const LinearExample& example, const RowPlaces& rows, const LinearStep& step,
                     const LinearEntries& entries) = nullptr;
};

}  // namespace hemiola
