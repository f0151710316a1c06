// The kernels behind optimizer.h, compiled once per instruction set with bit-identical results.
// This header must not contain inline functions (see vec_kernels.h).
#pragma once

#include <cstddef>

namespace hemiola {

struct OptimizerKernels {
  static const OptimizerKernels baseline, avx2, avx512;

  // Only Adam uses `step_size` (see OptimizerStep).
  struct Constants {
    float learning_rate, step_size, weight_decay, epsilon, beta1, beta2;
  };
  using Kernel = void (*)(const Constants& constants, float* row, const float* gradient,
                          size_t dim);

  Kernel sgd, adagrad, rowwise_adagrad, adam;
};

}  // namespace hemiola
