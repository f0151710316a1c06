// Scores the (head, relation, tail) triples of a file with a saved knowledge-graph embedding model.
#pragma once

#include "data/options.h"
#include "hemiola/unstable/storage/model_reader.h"
#include "models/kge/kge.h"
#include "models/scores.h"

namespace hemiola {

// Each output line has the triple's score and the ranks of its tail and head, or NaN if the model
// lacks one of its names. Ranks are filtered by the file itself, the triples saved with the model,
// and `wanted.known_facts`.
ScoredFile link_scores(const KgeOptions& options, const DataOptions& data, const ModelReader& model,
                       const ScoreRequest& wanted);

}  // namespace hemiola
