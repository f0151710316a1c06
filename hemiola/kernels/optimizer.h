// One step of an optimizer such as AdaGrad or Adam (core/row_optimizer.h) on one row of a table,
// which is a matrix of parameters that is distributed over the nodes.
//
// The node that owns a row applies each gradient, and a node with a cached copy applies the same
// step to its copy. Both must get the same bits on any machine, so there are no fused multiply-add
// instructions, and the order of every sum is fixed.
#pragma once

#include <cstddef>
#include <cstdint>

#include "hemiola/core/row_optimizer.h"

namespace hemiola {

// The hyperparameters that change during training. They are sent along with each *push*, the
// operation by which a worker sends gradients to a table.
struct OptimizerStep {
  float learning_rate = 0;
  // Equals learning_rate, except that for Adam it is multiplied by the bias correction
  // sqrt(1 - beta2^t) / (1 - beta1^t), where t is the number of the push.
  float step_size = 0;
};

// The step for one push. `push` numbers a worker's pushes to a table, starting at 1.
OptimizerStep optimizer_step(const RowOptimizer& optimizer, float learning_rate, uint64_t push);

// `row` has `dim` values followed by the optimizer's state, and `gradient` has `dim` floats. Other
// threads may read the row meanwhile. REQUIRES: the optimizer's kind is not `add`, which merely
// adds updates to rows.
void apply_gradient(const RowOptimizer& optimizer, OptimizerStep step, float* row,
                    const float* gradient, size_t dim);

}  // namespace hemiola
