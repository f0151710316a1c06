#include "models/divergence.h"

#include <fmt/format.h>

#include <cmath>
#include <string>

#include "hemiola/error.h"

namespace hemiola {

void require_finite_loss(double loss, std::string_view model, uint32_t epoch, float rate,
                         const Parallelism& parallelism, std::string_view other_advice) {
  if (std::isfinite(loss)) return;
  const float setting = parallelism.unscaled_rate.value_or(rate);
  std::string rates = fmt::format("it is {}", setting);
  if (rate != setting) {
    rates += fmt::format(", which is scaled to {:.3g} for {} workers", rate, parallelism.workers);
  }
  throw Error(fmt::format("{}: the loss is not a finite number in epoch {}: training diverged; "
                          "lower train.learning_rate ({}){}",
                          model, epoch + 1, rates, other_advice),
              ErrorCode::diverged);
}

}  // namespace hemiola
