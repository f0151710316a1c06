// Scores the (head, relation, tail) triples of a file with a saved knowledge-graph embedding model.
#pragma once

#include "data/options.h"
#include "hemiola/storage/model_reader.h"
#include "models/kge/kge.h"
#include "models/scores.h"

namespace hemiola {

// Each output line has the triple's score, and the ranks of its tail and its head among all
// entities. The ranks are filtered: they ignore other entities that are known to give a true
// triple, from the file itself, from the triples that were saved with the model, or from the files
// in `wanted.known_facts`. A triple with a name that the model lacks gets NaN. `options` and `data`
// are the settings with which the model was trained. `wanted` names the input file and receives the
// output lines. The result has the mean reciprocal rank and hits@1, 3 and 10 of all triples that
// could be scored.
ScoredFile link_scores(const KgeOptions& options, const DataOptions& data, const ModelReader& model,
                       const ScoreRequest& wanted);

}  // namespace hemiola
