// Link prediction with a saved knowledge-graph embedding (KGE) model.
#pragma once

#include <memory>

#include "data/options.h"
#include "models/kge/kge.h"
#include "models/predictor.h"

namespace hemiola {

// Makes a predictor that finds the entities which best complete a (head, relation, tail) triple. A
// query to the predictor is {head, relation} to find tails, or {relation, tail} to find heads.
// `question` holds the user's options for the prediction, which say which of these two forms the
// queries have. `model` reads the saved model, and `options` and `data` are the settings with which
// it was trained.
std::unique_ptr<Predictor> link_predictor(const KgeOptions& options, const DataOptions& data,
                                          const PredictOptions& question, const ModelReader& model);

}  // namespace hemiola
