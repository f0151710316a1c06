// The (head, relation, tail) triples that a knowledge graph embedding was trained and evaluated
// with, as they are saved with its model.
//
// `hemiola predict --new`, which proposes only new triples, and filtered ranking must leave known
// triples out. The model's saved settings name the files that the triples came from, but a saved
// model must not make its reader open files outside its folder. So the model carries the triples
// itself, in known.txt: a line "HEAD RELATION TAIL" of row numbers for each triple of data.train,
// then an empty line, then those of data.valid and data.test.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "data/options.h"
#include "models/kge/kge.h"
#include "models/kge/saved.h"

namespace hemiola {

void write_known_triples(const KgeData& data, const std::function<void(std::string_view)>& write);

struct KnownTriples {
  Triples training;    // of data.train, including the part that was held out of it
  Triples evaluation;  // of data.valid and data.test
  // Earlier versions saved no triples. For their models the data files are looked for in the run's
  // folder, and these are the paths of the files that are not there.
  std::string missing_training, missing_evaluation;
};

// Reads the triples, with entities and relations given as the model's row numbers. Throws Error if
// known.txt does not fit the model.
KnownTriples known_triples(const ModelReader& model, const DataOptions& data,
                           const SavedGraph& graph);

}  // namespace hemiola
