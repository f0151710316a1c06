// The inner loop of matrix factorisation, compiled once for each instruction set. This header must
// not define inline functions, because the linker might keep a version with instructions that the
// machine lacks (kernels/vec_kernels.h).
#pragma once

#include "hemiola/kernels/row_places.h"

namespace hemiola {

struct MfRating {
  unsigned user = 0;  // the user's row in the kernels' argument `users`
  unsigned item = 0;  // the item's row in `items`
  float value = 0;
};

// The settings of a gradient step. Each user and each item has a row of floats, which holds its
// latent factors, the bias (optional), and with AdaGrad a sum of squared gradients.
struct MfStep {
  size_t factors = 0;   // the number of latent factors in a row
  bool biases = false;  // whether rows have a bias
  bool adagrad = false;
  float rate = 0;  // the learning rate
  // AdaGrad divides the rate by sqrt(initial_adagrad_sum + sum of squared gradients).
  float initial_adagrad_sum = 1;
  float l2 = 0;        // the L2 penalty on the factors
  float bias_l2 = 0;   // the L2 penalty on the biases
  float mean = 0;      // subtracted from each rating
  float per_unit = 1;  // each rating is multiplied by this after `mean` is subtracted
};

// The errors that the kernels return are those of the normalised ratings (see MfStep::per_unit).
struct MfKernels {
  // The kernels for each instruction set, of which kernels/vec.h selects one. `plain` is the scalar
  // reference for tests, and `baseline` runs on any CPU.
  static const MfKernels plain, baseline, avx2, avx512;

  // A stochastic gradient step for each rating, in order and in place. `users` and `items` give the
  // address of each row. Returns the sum of squared errors, each taken before its step. Other
  // threads may change the same rows. If two write the same float at once, one update may be lost.
  double (*train)(const MfRating* ratings, size_t n, const RowPlaces& users, const RowPlaces& items,
                  const MfStep& step) = nullptr;
  // Returns the sum of squared errors and changes nothing.
  double (*squared_error)(const MfRating* ratings, size_t n, const RowPlaces& users,
                          const RowPlaces& items, const MfStep& step) = nullptr;
};

}  // namespace hemiola
