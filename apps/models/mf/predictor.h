// Predicts ratings with a saved matrix factorisation.
#pragma once

#include <memory>

#include "models/user_items.h"

namespace hemiola {

// UserItems is the interface for queries about users and items.
std::unique_ptr<UserItems> rating_predictor(const ModelReader& model);

}  // namespace hemiola
