// `hemiola predict`: answers queries with a saved model. Depending on the model, it finds similar
// words or items (the things that users rate or click), solves word analogies, completes a
// knowledge graph triple of which two parts are given, predicts ratings, or recommends items.
// PredictOptions lists all queries.
#pragma once

#include <istream>
#include <ostream>

#include "models/predictor.h"

namespace hemiola {

// Writes the answers to `out`. If `options` ask for it, the queries are read from `in`, one per
// line. Returns the exit status: 1 if some of these queries could not be answered. They are
// reported to `errors`, and the remaining ones are still answered. When a file of examples is
// scored (`options.input`), its metrics go to `errors` too. Throws Error for any other problem,
// such as invalid options or a model that cannot be read.
int predict(const PredictOptions& options, std::istream& in, std::ostream& out,
            std::ostream& errors);

}  // namespace hemiola
