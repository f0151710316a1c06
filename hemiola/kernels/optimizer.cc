#include "hemiola/kernels/optimizer.h"

#include <cmath>

#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {
namespace {

const OptimizerKernels& row_kernels() {
  static const OptimizerKernels& kernels = kernels_for<OptimizerKernels>();
  return kernels;
}

}  // namespace

OptimizerStep optimizer_step(const RowOptimizer& optimizer, float learning_rate, uint64_t push) {
  if (optimizer.kind != RowOptimizer::Kind::adam) return {learning_rate, learning_rate};
  const auto bias_factor = [&](double beta) {
    return 1 - std::pow(beta, static_cast<double>(push));
  };
  const double correction = std::sqrt(bias_factor(optimizer.beta2)) / bias_factor(optimizer.beta1);
  return {learning_rate, static_cast<float>(learning_rate * correction)};
}

void apply_gradients(const RowOptimizer& optimizer, OptimizerStep step,
                     std::span<const RowPair> rows, size_t dim) {
  const OptimizerKernels& kernels = row_kernels();
  const OptimizerKernels::Constants constants{step.learning_rate,     step.step_size,
                                              optimizer.weight_decay, optimizer.epsilon,
                                              optimizer.beta1,        optimizer.beta2};
  switch (optimizer.kind) {
    case RowOptimizer::Kind::sgd:
      return kernels.sgd(constants, rows.data(), rows.size(), dim);
    case RowOptimizer::Kind::adagrad:
      return kernels.adagrad(constants, rows.data(), rows.size(), dim);
    case RowOptimizer::Kind::rowwise_adagrad:
      return kernels.rowwise_adagrad(constants, rows.data(), rows.size(), dim);
    case RowOptimizer::Kind::adam:
      return kernels.adam(constants, rows.data(), rows.size(), dim);
    case RowOptimizer::Kind::add:
      HEMIOLA_CHECK(!optimizer.adds());
  }
}

void copy_rows(std::span<const RowPair> rows, size_t dim) {
  row_kernels().copy(rows.data(), rows.size(), dim);
}

void sum_rows(float* const* sums, std::span<const uint32_t> places, const float* rows, size_t dim) {
  row_kernels().sum(sums, places.data(), rows, places.size(), dim);
}

}  // namespace hemiola
