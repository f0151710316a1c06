// Link prediction with a saved knowledge-graph model.
#pragma once

#include <memory>

#include "data/options.h"
#include "models/kge/kge.h"
#include "models/predictor.h"

namespace hemiola {

// Makes a predictor that finds the entities which best complete a triple. The values of a query are
// {head, relation} to find tails, or {relation, tail} to find heads. `question` says which of the
// two is asked. `options` and `data` are the settings with which the model was trained.
std::unique_ptr<Predictor> link_predictor(const KgeOptions& options, const DataOptions& data,
                                          const PredictOptions& question, const ModelReader& model);

}  // namespace hemiola
