#include "models/mf/predictor.h"

namespace hemiola {

std::unique_ptr<UserItems> rating_predictor(const ModelReader& model) {
  const double mean = fact(model, "mean"), unit = fact_or(model, "unit", 1);
  const auto factors = static_cast<uint32_t>(fact(model, "factors"));
  const bool biases = fact(model, "biases") != 0;
  if (factors + (biases ? 1 : 0) != model.table("factors").columns) {
    manifest_contradicts(model, "the size of its table does not match the values under `facts`");
  }
  UserItems::RatingScale rating_scale{mean, unit, biases};
  rating_scale.lowest = static_cast<float>(fact_or(model, kLowestRating, rating_scale.lowest));
  rating_scale.highest = static_cast<float>(fact_or(model, kHighestRating, rating_scale.highest));
  return std::make_unique<UserItems>(model, rating_scale);
}

}  // namespace hemiola
