// The true triples that are saved with a KGE model, for `hemiola predict --new` and filtered
// ranking. They are copied because a saved model must not make its reader open files outside its
// folder.
//
// known.txt has a line "HEAD RELATION TAIL" of row numbers for each triple of data.train, then an
// empty line, then the triples of data.valid and data.test.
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
  // All of data.train, including any share that was held out.
  Triples training;
  Triples evaluation;  // of data.valid and data.test
  // Earlier versions saved no triples, so their data files are looked for in the run's output
  // folder. These are the paths of files that are not there, or empty.
  std::string missing_training, missing_evaluation;
};

// Returns the triples as the model's row numbers. Throws Error if known.txt is malformed or names a
// row that the model does not have.
KnownTriples known_triples(const ModelReader& model, const DataOptions& data,
                           const SavedGraph& graph);

}  // namespace hemiola
