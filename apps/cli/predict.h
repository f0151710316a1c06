// `hemiola predict`: answers queries with a saved model.
#pragma once

#include <istream>
#include <ostream>

#include "models/predictor.h"

namespace hemiola {

// Returns 1 if some queries from `in` could not be answered; the others are still answered. These
// failures and the metrics of a scored file go to `errors`. Throws Error for any other problem.
int predict(const PredictOptions& options, std::istream& in, std::ostream& out,
            std::ostream& errors);

}  // namespace hemiola
