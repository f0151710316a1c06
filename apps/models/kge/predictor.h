// Link prediction with a saved knowledge-graph embedding (KGE) model.
#pragma once

#include <memory>

#include "data/options.h"
#include "models/kge/kge.h"
#include "models/predictor.h"

namespace hemiola {

// A query is {head, relation} to find tails, or {relation, tail} to find heads; `question` says
// which. `options` and `data` are those that the model was trained with.
std::unique_ptr<Predictor> link_predictor(const KgeOptions& options, const DataOptions& data,
                                          const PredictOptions& question, const ModelReader& model);

}  // namespace hemiola
