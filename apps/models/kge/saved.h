// A saved knowledge-graph embedding.
#pragma once

#include "data/graphs/triples.h"
#include "hemiola/storage/model_labels.h"
#include "hemiola/storage/model_store.h"
#include "models/kge/shape.h"

namespace hemiola {

struct SavedGraph {
  const KgeShape shape;
  const RowLabels entity_labels, relation_labels;
  const Matrix entities, relations;

  // `options`: those of the model.
  SavedGraph(const KgeOptions& options, const ModelReader& model);

  // The triples of `file.train` with the rows that their names have here; Dictionary::kNone: there
  // is no such name.
  Triples in_rows(const TripleData& file) const;
};

}  // namespace hemiola
