#include "models/kge/saved.h"

#include <algorithm>

#include "models/predictor.h"

namespace hemiola {
namespace {

KgeShape shape_of(const KgeOptions& options, const ModelReader& model) {
  const StoredTable &entities = model.table("entities"), &relations = model.table("relations");
  for (const char* key : {"model.scorer", "model.dim", "model.norm", "model.reciprocal"}) {
    const auto found = model.manifest().settings.find(key);
    if (found != model.manifest().settings.end() && found->second != "auto") continue;
    manifest_contradicts(model, "`" + std::string(key) + "` is missing");
  }
  const uint32_t relations_in_data = options.reciprocal ? relations.rows / 2 : relations.rows;
  const KgeShape shape(options, entities.rows, relations_in_data);
  if (shape.values != entities.columns || shape.relation_values != relations.columns ||
      shape.relation_rows() != relations.rows) {
    manifest_contradicts(model, "the sizes of its tables do not match model.scorer and model.dim");
  }
  return shape;
}

}  // namespace

SavedGraph::SavedGraph(const KgeOptions& options, const ModelReader& model)
    : shape(shape_of(options, model)),
      entity_labels(model, model.table("entities")),
      relation_labels(model, model.table("relations")),
      entities(model.values(model.table("entities"))),
      relations(model.values(model.table("relations"))) {}

Triples SavedGraph::to_row_numbers(const TripleData& file) const {
  const auto rows_of = [](const Dictionary& names, const RowLabels& labels, uint32_t end) {
    std::vector<uint32_t> rows;
    for (uint32_t i = 0; i < names.size(); ++i) {
      const uint32_t row = labels.row_of(names.name(i));
      rows.push_back(row < end ? row : Dictionary::kNone);
    }
    return rows;
  };
  const auto entity = rows_of(file.entities, entity_labels, shape.entities);
  const auto relation = rows_of(file.relations, relation_labels, shape.relations);
  Triples triples = file.train;
  for (uint32_t& head : triples.head) head = entity[head];
  for (uint32_t& r : triples.relation) r = relation[r];
  for (uint32_t& tail : triples.tail) tail = entity[tail];
  return triples;
}

}  // namespace hemiola
