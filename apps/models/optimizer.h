// The optimisers of the built-in models.
#pragma once

#include <cstdint>

namespace hemiola {

enum class Optimizer : uint8_t {
  // Uses rate / sqrt(c + sum of squared gradients). The model decides c, and whether each parameter
  // or each row has a sum.
  adagrad,
  sgd,
  adam
};

}  // namespace hemiola
