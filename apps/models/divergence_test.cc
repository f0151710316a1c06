#include "models/divergence.h"

#include <gtest/gtest.h>

#include <limits>
#include <optional>
#include <string>

#include "hemiola/error.h"

namespace hemiola {
namespace {

std::optional<Error> error_for(double loss, float rate, const Parallelism& parallelism) {
  try {
    require_finite_loss(loss, "mf", 2, rate, parallelism, " or try again");
  } catch (const Error& error) {
    return error;
  }
  return std::nullopt;
}

TEST(Divergence, Only_a_loss_that_is_not_finite_is_an_error) {
  using Limits = std::numeric_limits<double>;
  EXPECT_FALSE(error_for(Limits::max(), 0.1F, {}));
  for (const double loss : {Limits::infinity(), -Limits::infinity(), Limits::quiet_NaN()}) {
    const auto error = error_for(loss, 0.1F, {});
    ASSERT_TRUE(error);
    EXPECT_EQ(error->code(), ErrorCode::diverged);
  }
}

TEST(Divergence, The_message_mentions_the_scaled_rate_only_if_it_differs_from_the_setting) {
  const auto message = [](float rate) -> std::string {
    const double loss = std::numeric_limits<double>::infinity();
    return error_for(loss, rate, {.workers = 64, .unscaled_rate = 0.15F}).value().what();
  };
  const std::string start =
      "mf: the loss is not a finite number in epoch 3: training diverged; lower "
      "train.learning_rate ";
  EXPECT_EQ(message(0.15F), start + "(it is 0.15) or try again");
  EXPECT_EQ(message(1.2F),
            start + "(it is 0.15, which is scaled to 1.2 for 64 workers) or try again");
}

}  // namespace
}  // namespace hemiola
