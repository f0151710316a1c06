// The steps of row optimizers (core/row_optimizer.h), and the other loops over scattered rows.
//
// A row's owner and a node with a copy apply the same step, and must get the same bits on any
// machine. So there are no fused multiply-adds, and the order of every sum is fixed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "hemiola/core/row_optimizer.h"
#include "hemiola/kernels/optimizer_kernels.h"

namespace hemiola {

// The hyperparameters that change during training. They are sent with each push.
struct OptimizerStep {
  float learning_rate = 0;
  // Equals learning_rate, except that for Adam it is multiplied by the bias correction
  // sqrt(1 - beta2^t) / (1 - beta1^t), where t is the number of the push.
  float step_size = 0;
};

// `push` numbers a worker's pushes to a table, starting at 1.
OptimizerStep optimizer_step(const RowOptimizer& optimizer, float learning_rate, uint64_t push);

// Each `to` has `dim` values followed by the optimizer's state, and each `from` is its gradient.
// Other threads may read the rows meanwhile. REQUIRES: the optimizer's kind is not `add`.
void apply_gradients(const RowOptimizer& optimizer, OptimizerStep step,
                     std::span<const RowPair> rows, size_t dim);
inline void apply_gradient(const RowOptimizer& optimizer, OptimizerStep step, float* row,
                           const float* gradient, size_t dim) {
  const RowPair pair{row, gradient};
  apply_gradients(optimizer, step, {&pair, 1}, dim);
}

void copy_rows(std::span<const RowPair> rows, size_t dim);
// Adds the i-th of `rows` to sums[places[i]].
void sum_rows(float* const* sums, std::span<const uint32_t> places, const float* rows, size_t dim);

}  // namespace hemiola
