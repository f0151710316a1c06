// Predicts ratings and recommends items with a saved matrix factorisation.
#pragma once

#include <memory>

#include "models/user_items.h"

namespace hemiola {

std::unique_ptr<UserItems> rating_predictor(const ModelReader& model);

}  // namespace hemiola
