// The rule by which a table turns a pushed gradient into a change of a row. The optimizer's state
// is stored with the row, because most optimizers define no way to merge it between nodes.
//
//   Table items = run.table("items", {.dim = 16, .optimizer = rowwise_adagrad(0.05)});
//   items.push(ids, gradients);
//
// One push is one step of the optimizer for each distinct id in it, and the gradients of an id that
// repeats are summed first. Rows that a push does not name do not change, not even by weight decay.
#pragma once

#include <cstdint>

namespace hemiola {

struct RowOptimizer {
  enum class Kind : uint8_t {
    add,              // row += update; there is no learning rate and no state
    sgd,              // no state
    adagrad,          // one sum of squared gradients for each value
    rowwise_adagrad,  // one sum per row; each step adds the row's mean squared gradient
    adam,             // two moments for each value, as in PyTorch's SparseAdam
  };

  Kind kind = Kind::add;
  float learning_rate = 0;
  // Adam subtracts learning_rate * weight_decay * value from each value, as AdamW does. SGD and
  // both kinds of AdaGrad add weight_decay * value to the gradient.
  float weight_decay = 0;
  float epsilon = 1e-8F;  // is added to the square root in the denominator
  float beta1 = 0.9F;     // Adam
  float beta2 = 0.999F;   // Adam

  bool adds() const { return kind == Kind::add; }
  // The floats of optimizer state that follow the `dim` values of a row. They start as zeros.
  uint64_t state_length(uint64_t dim) const {
    if (kind == Kind::adagrad) return dim;
    if (kind == Kind::adam) return 2 * dim;
    return kind == Kind::rowwise_adagrad ? 1 : 0;
  }
};

constexpr RowOptimizer sgd(float learning_rate, float weight_decay = 0) {
  return {RowOptimizer::Kind::sgd, learning_rate, weight_decay};
}
constexpr RowOptimizer adagrad(float learning_rate, float weight_decay = 0) {
  return {RowOptimizer::Kind::adagrad, learning_rate, weight_decay, 1e-10F};
}
constexpr RowOptimizer rowwise_adagrad(float learning_rate, float weight_decay = 0) {
  return {RowOptimizer::Kind::rowwise_adagrad, learning_rate, weight_decay, 1e-10F};
}
constexpr RowOptimizer adam(float learning_rate, float weight_decay = 0) {
  return {RowOptimizer::Kind::adam, learning_rate, weight_decay};
}

}  // namespace hemiola
