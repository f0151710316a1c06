// The inner loop of matrix factorisation, for each instruction set. This header must not contain
// inline functions, because files that are compiled for different instruction sets include it
// (kernels/vec_kernels.h).
#pragma once

#include "hemiola/kernels/row_places.h"

namespace hemiola {

struct MfRating {
  unsigned user = 0;  // `user` and `item` are row indices in the kernels' `users` and `items`
  unsigned item = 0;
  float value = 0;
};

// The settings of a gradient step. The row of a user or an item has the factors, the bias
// (optional), and with AdaGrad a sum of squared gradients.
struct MfStep {
  size_t factors = 0;
  bool biases = false;
  bool adagrad = false;
  float rate = 0;
  float first = 1;  // AdaGrad: added to the sum of squares
  float l2 = 0;
  float bias_l2 = 0;
  float mean = 0;      // subtracted from each rating
  float per_unit = 1;  // each rating is multiplied by this after `mean` is subtracted
};

struct MfKernels {
  static const MfKernels plain, baseline, avx2, avx512;  // kernels/vec.h

  // A stochastic gradient step for each rating, in order and in place. Returns the sum of squared
  // errors, each taken before its step. Other threads may change the same rows; then single
  // floats of their changes or ours may be lost.
  double (*train)(const MfRating* ratings, size_t n, const RowPlaces& users, const RowPlaces& items,
                  const MfStep& step) = nullptr;
  // Returns the sum of squared errors and changes nothing.
  double (*squared_error)(const MfRating* ratings, size_t n, const RowPlaces& users,
                          const RowPlaces& items, const MfStep& step) = nullptr;
};

}  // namespace hemiola
