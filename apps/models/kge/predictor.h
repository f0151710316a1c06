// Completes facts with a saved knowledge-graph model.
#pragma once

#include <memory>

#include "data/options.h"
#include "models/kge/kge.h"
#include "models/predictor.h"

namespace hemiola {

// Finds the ends of facts with the best scores. Parts are {head, relation} to find tails, and
// {relation, tail} to find heads. `options` and `data`: of the saved model.
std::unique_ptr<Predictor> link_answers(const KgeOptions& options, const DataOptions& data,
                                        const PredictOptions& question, const ModelReader& model);

}  // namespace hemiola
