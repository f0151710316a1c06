// The optimisers that the built-in models offer.
#pragma once

#include <cstdint>

namespace hemiola {

enum class Optimizer : uint8_t {
  adagrad,  // a rate for each row or value: rate / sqrt(1 + sum of its squared gradients)
  sgd,      // the same rate for all
  adam      // running mean of the gradients / root of the running mean of their squares
};

}  // namespace hemiola
