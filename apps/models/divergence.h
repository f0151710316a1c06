// Stops the training of a built-in model whose loss has become NaN or infinite.
#pragma once

#include <cstdint>
#include <string_view>

#include "models/step_scaling.h"

namespace hemiola {

// Throws Error with the code `diverged` unless `loss` is finite. The message names the `model` and
// the `epoch` (which the caller counts from 0), advises a lower learning rate, and ends with
// `other_advice`. `rate` is the learning rate that the workers use. It may have been scaled for the
// number of workers (step_scaling.h). The message then also states the number of workers and the
// learning rate that the user has set, both of which are in `parallelism`.
void require_finite_loss(double loss, std::string_view model, uint32_t epoch, float rate,
                         const Parallelism& parallelism, std::string_view other_advice = "");

}  // namespace hemiola
