// Adds new users and items to a saved recommendation model, which was trained on ratings or on
// clicks (implicit feedback), without retraining it. The model has one row (embedding vector) for
// each user and item. Each new row minimises the model's loss while the old rows stay fixed. In a
// model of clicks, the row of an existing user who has a new click on an existing item is fitted
// again in the same way. Every click has the weight 1, even if the model was trained on weighted
// clicks (the setting model.weighted), because a saved model does not keep the weights of its
// clicks.
#pragma once

#include <string>

#include "data/ratings/ratings.h"
#include "hemiola/storage/model_reader.h"

namespace hemiola {

// Writes the extended model into `folder`, which must exist and be empty. `events.train` has the
// new clicks or ratings, and `events.test` is ignored. The model lists the items that each user has
// already seen, and the items of the new events are added to these lists. Throws Error if the model
// was trained on ratings and a new event has no rating.
void fold_in(const ModelReader& model, const RatingsSplit& events, const std::string& folder);

}  // namespace hemiola
