// The (head, relation, tail) triples that a knowledge graph embedding was trained and evaluated
// with, as they are saved with its model.
//
// Two features need these known triples: the command `hemiola predict --new`, which proposes only
// triples that are not in the training file, and filtered ranking, the evaluation that ranks the
// true head or tail of a triple only against entities that do not make a known triple in its place.
// The model's saved settings name the files that the triples came from, but a saved model must not
// cause the program that loads it to open files outside its folder. So that folder holds the
// triples too, in known.txt. That file has a line "HEAD RELATION TAIL" of row numbers in the
// embedding tables for each triple of the training file (the setting data.train), then an empty
// line, then the triples of the validation and test files (data.valid and data.test).
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "data/options.h"
#include "models/kge/kge.h"
#include "models/kge/saved.h"

namespace hemiola {

// Passes the text of known.txt to `write`, piece by piece.
void write_known_triples(const KgeData& data, const std::function<void(std::string_view)>& write);

struct KnownTriples {
  // All triples in data.train. Without a test file, this includes the share that was not trained on
  // so that it could serve for evaluation.
  Triples training;
  Triples evaluation;  // of data.valid and data.test
  // Earlier versions of Hemiola saved no triples. For their models the data files are looked for in
  // the output folder of the training run. If the training file is not there, `missing_training`
  // has its path, and `missing_evaluation` does the same for a validation or test file. Each is
  // empty if no such file is missing.
  std::string missing_training, missing_evaluation;
};

// Reads the triples, with entities and relations given as the model's row numbers. `data` names the
// data files, and `graph` is the embedding that was loaded from `model`. Throws Error if known.txt
// is malformed or names a row that the model does not have.
KnownTriples known_triples(const ModelReader& model, const DataOptions& data,
                           const SavedGraph& graph);

}  // namespace hemiola
