// Predicts ratings with a matrix factorisation model that has been trained and saved to disk.
#pragma once

#include <memory>

#include "models/user_items.h"

namespace hemiola {

// `model` reads the saved model. The returned object predicts the rating that a user would give to
// an item, and recommends items to a user.
std::unique_ptr<UserItems> rating_predictor(const ModelReader& model);

}  // namespace hemiola
