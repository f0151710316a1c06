// `hemiola predict`: asks a saved model for similar rows, analogies, missing ends of facts, or
// ratings.
#pragma once

#include <istream>
#include <ostream>

#include "models/predictor.h"

namespace hemiola {

// Returns the exit status: 1 if some lines of the input could not be answered. Those are reported
// to `errors`, and the others are answered. Throws Error for all other mistakes.
int predict(const PredictOptions& options, std::istream& in, std::ostream& out,
            std::ostream& errors);

}  // namespace hemiola
