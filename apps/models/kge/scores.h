// Scores of the triples of a file by a saved model.
#pragma once

#include "data/options.h"
#include "hemiola/storage/model_store.h"
#include "models/kge/kge.h"
#include "models/scores.h"

namespace hemiola {

// A line has the triple's score, and the ranks of its tail and its head among all entities. Known
// facts are no rivals: those of the file itself, and those that were saved with the model.
ScoredFile link_scores(const KgeOptions& options, const DataOptions& data, const ModelReader& model,
                       const ScoreRequest& wanted);

}  // namespace hemiola
