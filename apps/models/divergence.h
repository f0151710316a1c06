// Stops the training of a built-in model whose loss has become NaN or infinite.
#pragma once

#include <cstdint>
#include <string_view>

#include "models/step_scaling.h"

namespace hemiola {

// Throws Error with the code `diverged` unless `loss` is finite. `epoch` counts from 0, and `rate`
// is the learning rate after scaling for the number of workers.
void require_finite_loss(double loss, std::string_view model, uint32_t epoch, float rate,
                         const Parallelism& parallelism, std::string_view other_advice = "");

}  // namespace hemiola
