// The optimisers that Hemiola's built-in models offer. Below, `rate` is the configured learning
// rate, and a row is one vector of a matrix of parameters, such as an embedding.
#pragma once

#include <cstdint>

namespace hemiola {

enum class Optimizer : uint8_t {
  // Each parameter (in some models, each row) has a learning rate of its own, which is
  // rate / sqrt(c + sum of its squared gradients). The constant c depends on the model.
  adagrad,
  sgd,  // all parameters use `rate` itself
  adam  // the update is rate * running mean of gradients / sqrt(running mean of their squares)
};

}  // namespace hemiola
