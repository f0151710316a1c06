// The optimizers that update one row of a matrix of model parameters (core/row_optimizer.h). They
// are compiled once for each SIMD instruction set, and optimizer.cc selects the version that suits
// the processor. This header must not contain inline functions, because files that are compiled for
// different instruction sets include it (see vec_kernels.h).
#pragma once

#include <cstddef>

namespace hemiola {

// Each kernel takes one step on a row, which consists of `dim` values followed by the optimizer's
// state. All instruction sets give bit-identical results.
struct OptimizerKernels {
  // The versions for each instruction set (kernels/vec.h). `baseline` runs on every processor.
  static const OptimizerKernels baseline, avx2, avx512;

  // The hyperparameters. Only Adam uses `step_size`, which is the learning rate multiplied by
  // Adam's bias correction.
  struct Constants {
    float learning_rate, step_size, weight_decay, epsilon, beta1, beta2;
  };
  using Kernel = void (*)(const Constants& constants, float* row, const float* gradient,
                          size_t dim);

  // `rowwise_adagrad` keeps one sum of squared gradients for the whole row, and `adagrad` one for
  // each value.
  Kernel sgd, adagrad, rowwise_adagrad, adam;
};

}  // namespace hemiola
