// The kernels behind optimizer.h, compiled once per instruction set with bit-identical results.
// This header must not contain inline functions (see vec_kernels.h).
#pragma once

#include <cstddef>

namespace hemiola {

struct RowPair {
  float* to;
  const float* from;
};

// Each kernel handles a list of rows, and prefetches the later ones.
struct OptimizerKernels {
  static const OptimizerKernels baseline, avx2, avx512;

  // Only Adam uses `step_size` (see OptimizerStep).
  struct Constants {
    float learning_rate, step_size, weight_decay, epsilon, beta1, beta2;
  };
  using Kernel = void (*)(const Constants& constants, const RowPair* rows, size_t count,
                          size_t dim);

  Kernel sgd, adagrad, rowwise_adagrad, adam;
  void (*copy)(const RowPair* rows, size_t count, size_t dim);
  void (*sum)(float* const* sums, const unsigned* places, const float* rows, size_t count,
              size_t dim);
};

}  // namespace hemiola
