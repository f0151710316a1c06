// The inner loops of linear models, for each instruction set. This header must have no inline
// functions, because it is compiled for several instruction sets (kernels/vec_kernels.h).
#pragma once

#include "hemiola/kernels/row_places.h"

namespace hemiola {

// The settings of a gradient step. The model has one row for each feature, which holds its weight
// and, with AdaGrad, the sum of its squared gradients.
struct LinearStep {
  bool adagrad = false;
  float rate = 0;  // the learning rate
  float l1 = 0;    // the strength of the L1 penalty
  float l2 = 0;    // the strength of the L2 penalty
};

// One sparse example with n entries, one for each feature that it has. `index` holds the row
// numbers of these features, which are distinct. `value` holds their values, or is null if all are
// 1. `penalty` holds, for each entry, a factor by which its L1 and L2 penalties are multiplied. It
// may be null if l1 and l2 are 0. The bias has no penalty.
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
  // One version for each instruction set, of which kernels/vec.h selects one. `plain` is the scalar
  // reference for tests, and `baseline` runs on any CPU.
  static const LinearKernels plain, baseline, avx2, avx512;

  // Prefetches the rows into the CPU cache. `rows` gives the address of each row.
  void (*prefetch)(const unsigned* index, size_t n, const RowPlaces& rows) = nullptr;
  // Reads the example's rows into `entries` and returns the score: bias + sum of value * weight.
  float (*read_and_score)(const LinearExample& example, const RowPlaces& rows,
                          const LinearStep& step, const LinearEntries& entries) = nullptr;
  // Computes new weights from `slope`, the derivative of the loss with respect to the score.
  void (*compute_update)(size_t n, float slope, const LinearStep& step,
                         const LinearEntries& entries) = nullptr;
  // Writes the new weights to the rows.
  void (*write_back)(const LinearExample& example, const RowPlaces& rows, const LinearStep& step,
                     const LinearEntries& entries) = nullptr;
};

}  // namespace hemiola
