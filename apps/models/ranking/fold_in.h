// Adds new users and items to a saved model of ratings or of clicks (implicit feedback) without
// retraining it. Each new row minimises the model's loss while the old rows stay fixed. A known
// user with a new click on a known item is refitted in the same way.
#pragma once

#include <string>

#include "data/ratings/ratings.h"
#include "hemiola/storage/model_reader.h"

namespace hemiola {

// Writes the extended model into `folder`, which must exist and be empty. `events` are the new
// clicks or ratings. The items in a known user's new events count as already seen. Throws Error if
// a model of ratings gets events without ratings.
void fold_in(const ModelReader& model, const RatingsSplit& events, const std::string& folder);

}  // namespace hemiola
