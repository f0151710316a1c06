// The optimizers for the rows of a table (core/row_optimizer.h), compiled for one instruction set;
// optimizer.cc selects the version that suits the processor. This header must not contain inline
// functions, because files that are compiled for different instruction sets include it (see
// vec_kernels.h).
#pragma once

#include <cstddef>

namespace hemiola {

// Each kernel takes one step on a row, which consists of `dim` values followed by the optimizer's
// state. All instruction sets give the same bits. The constants are those of RowOptimizer and
// OptimizerStep.
struct OptimizerKernels {
  static const OptimizerKernels baseline, avx2, avx512;  // kernels/vec.h

  struct Constants {
    float learning_rate, step_size, weight_decay, epsilon, beta1, beta2;
  };
  using Kernel = void (*)(const Constants& constants, float* row, const float* gradient,
                          size_t dim);

  Kernel sgd, adagrad, rowwise_adagrad, adam;
};

}  // namespace hemiola
