// A knowledge-graph embedding (KGE) model, loaded from its saved files. It has two matrices, whose
// rows are the embedding vectors of the entities and of the relations.
#pragma once

#include "data/graphs/triples.h"
#include "hemiola/storage/model_reader.h"
#include "models/kge/shape.h"
#include "models/row_labels.h"

namespace hemiola {

struct SavedGraph {
  const KgeShape shape;                            // the layout of the rows
  const RowLabels entity_labels, relation_labels;  // the names of the rows
  const Matrix entities, relations;

  // `options` are the settings with which the model was trained.
  SavedGraph(const KgeOptions& options, const ModelReader& model);

  // Returns the (head, relation, tail) triples of the training set `file.train`, with each entity
  // and relation given as its row number in this model. Entities and relations are matched by name,
  // and those that the model does not have become Dictionary::kNone.
  Triples to_row_numbers(const TripleData& file) const;
};

}  // namespace hemiola
