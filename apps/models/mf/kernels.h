// The inner loop of matrix factorisation, for each instruction set. This header must not define
// inline functions (kernels/vec_kernels.h says why).
#pragma once

#include "hemiola/unstable/kernels/row_places.h"

namespace hemiola {

struct MfRating {
  unsigned user = 0;  // the user's row in the kernels' argument `users`
  unsigned item = 0;  // the item's row in `items`
  float value = 0;
};

// A row holds the factors, an optional bias, and with AdaGrad a sum of squared gradients.
struct MfStep {
  size_t factors = 0;
  bool biases = false;
  bool adagrad = false;
  float rate = 0;
  // AdaGrad divides the rate by sqrt(initial_adagrad_sum + sum of squared gradients).
  float initial_adagrad_sum = 1;
  float l2 = 0;
  float bias_l2 = 0;
  float mean = 0;      // subtracted from each rating
  float per_unit = 1;  // each rating is multiplied by this after `mean` is subtracted
};

// The errors that the kernels return are those of the normalised ratings (see MfStep::per_unit).
struct MfKernels {
  // `plain` is the scalar reference for tests, and `baseline` runs on any CPU.
  static const MfKernels plain, baseline, avx2, avx512;

  // Takes a step for each rating, in order and in place. Returns the sum of squared errors, each
  // taken before its step. Other threads may change the same rows, at the risk of lost updates.
  double (*train)(const MfRating* ratings, size_t n, const RowPlaces& users, const RowPlaces& items,
                  const MfStep& step) = nullptr;
  // Returns the sum of squared errors and changes nothing.
  double (*squared_error)(const MfRating* ratings, size_t n, const RowPlaces& users,
                          const RowPlaces& items, const MfStep& step) = nullptr;
};

}  // namespace hemiola
