// Adds new users and items to a saved recommender without retraining it. Each new row minimises the
// loss while the old rows stay fixed. In a model of clicks, an old user with a new click on an old
// item is refitted too. Every click has the weight 1, because a saved model keeps no weights.
#pragma once

#include <string>

#include "data/ratings/ratings.h"
#include "hemiola/unstable/storage/model_reader.h"

namespace hemiola {

// Writes the extended model, whose known items include `events.train`, into `folder`, which must
// exist and be empty. Throws Error if a model of ratings gets an event without a rating.
void fold_in(const ModelReader& model, const RatingsSplit& events, const std::string& folder);

}  // namespace hemiola
