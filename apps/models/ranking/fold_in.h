// Gives new users and new items their rows in a saved model of clicks or ratings, without training
// anew: each new row minimises the model's loss while the old rows stay as they are. A user with a
// new click on an old item is learnt anew in the same way.
#pragma once

#include <string>

#include "data/ratings/ratings.h"
#include "hemiola/storage/model_store.h"

namespace hemiola {

// Writes the larger model into `folder`, which is there and empty. Users who are not new have seen
// the items of their new events. Throws Error if a model of ratings gets events without any.
void fold_in(const ModelReader& model, const RatingsSplit& events, const std::string& folder);

}  // namespace hemiola
