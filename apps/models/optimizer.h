// How a gradient changes a row.
#pragma once

#include <cstdint>

namespace hemiola {

enum class Optimizer : uint8_t {
  adagrad,  // own rate for each row or value: rate / sqrt(1 + sum of its squared gradients)
  sgd,      // the same rate for all
  adam  // own rate for each value: running mean of its gradients / root of that of their squares
};

}  // namespace hemiola
