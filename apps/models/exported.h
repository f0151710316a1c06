// Converts a table of a saved model into values for use outside Hemiola.
#pragma once

#include "models/linear/softmax.h"
#include "models/predictor.h"

namespace hemiola {

// Only a linear model's values change. It is trained on centred labels (squared loss) or features
// (softmax), but other programs apply it to raw data, so the means are folded into the bias.
inline Matrix exported_values(const ModelReader& model, const StoredTable& table) {
  Matrix values = model.values(table);
  const uint32_t bias = values.rows - 1;
  if (model.manifest().model != "linear") return values;
  const auto& settings = model.manifest().settings;
  const auto loss = settings.find("model.loss");
  if (loss == settings.end() || loss->second != "softmax") {
    values.row(bias)[0] += static_cast<float>(fact_or(model, "mean", 0));
  } else {
    const std::vector<float> centre = SoftmaxForm::parse(model.known(), bias).centre;
    for (uint32_t f = 0; f < bias; ++f) {
      for (uint32_t c = 0; c < values.columns; ++c)
        values.row(bias)[c] -= centre[f] * values.row(f)[c];
    }
  }
  return values;
}

// The same row by row, for any table. Only a linear model's must fit into memory.
inline void each_exported_row(const ModelReader& model, const StoredTable& table,
                              const ModelReader::RowVisitor& visit) {
  if (model.manifest().model != "linear") return model.each_row(table, visit);
  const Matrix values = exported_values(model, table);
  for (uint32_t r = 0; r < values.rows; ++r) visit(r, values.row(r));
}

}  // namespace hemiola
