#include "hemiola/kernels/optimizer.h"

#include <cmath>

#include "hemiola/kernels/optimizer_kernels.h"
#include "hemiola/kernels/vec.h"

namespace hemiola {

OptimizerStep optimizer_step(const RowOptimizer& optimizer, float learning_rate, uint64_t push) {
  if (optimizer.kind != RowOptimizer::Kind::adam) return {learning_rate, learning_rate};
  const auto bias_factor = [&](double beta) {
    return 1 - std::pow(beta, static_cast<double>(push));
  };
  const double correction = std::sqrt(bias_factor(optimizer.beta2)) / bias_factor(optimizer.beta1);
  return {learning_rate, static_cast<float>(learning_rate * correction)};
}

void apply_gradient(const RowOptimizer& optimizer, OptimizerStep step, float* row,
                    const float* gradient, size_t dim) {
  static const OptimizerKernels& kernels = kernels_for<OptimizerKernels>();
  const OptimizerKernels::Constants constants{step.learning_rate,     step.step_size,
                                              optimizer.weight_decay, optimizer.epsilon,
                                              optimizer.beta1,        optimizer.beta2};
  switch (optimizer.kind) {
    case RowOptimizer::Kind::sgd:
      return kernels.sgd(constants, row, gradient, dim);
    case RowOptimizer::Kind::adagrad:
      return kernels.adagrad(constants, row, gradient, dim);
    case RowOptimizer::Kind::rowwise_adagrad:
      return kernels.rowwise_adagrad(constants, row, gradient, dim);
    case RowOptimizer::Kind::adam:
      return kernels.adam(constants, row, gradient, dim);
    case RowOptimizer::Kind::add:
      HEMIOLA_CHECK(!optimizer.adds());
  }
}

}  // namespace hemiola
