// A knowledge-graph embedding, loaded from a saved model.
#pragma once

#include "data/graphs/triples.h"
#include "hemiola/unstable/storage/model_reader.h"
#include "models/kge/shape.h"
#include "models/row_labels.h"

namespace hemiola {

struct SavedGraph {
  const KgeShape shape;
  const RowLabels entity_labels, relation_labels;
  const Matrix entities, relations;

  // `options` are the settings with which the model was trained.
  SavedGraph(const KgeOptions& options, const ModelReader& model);

  // Maps the triples of `file.train` to this model's rows by name. Unknown names become
  // Dictionary::kNone.
  Triples to_row_numbers(const TripleData& file) const;
};

}  // namespace hemiola
