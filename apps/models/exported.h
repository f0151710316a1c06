// A table as other programs expect it.
#pragma once

#include "models/predictor.h"
#include "models/softmax/softmax.h"

namespace hemiola {

// `linear` learns labels less their mean, and `softmax` features less theirs. The bias gets both.
inline Matrix exported_values(const ModelReader& model, const StoredTable& table) {
  Matrix values = model.values(table);
  const uint32_t bias = values.rows - 1;
  if (model.manifest().model == "linear") {
    values.row(bias)[0] += static_cast<float>(fact_or(model, "mean", 0));
  } else if (model.manifest().model == "softmax") {
    const std::vector<float> centre = SoftmaxForm::parse(model.known(), bias).centre;
    for (uint32_t f = 0; f < bias; ++f) {
      for (uint32_t c = 0; c < values.columns; ++c)
        values.row(bias)[c] -= centre[f] * values.row(f)[c];
    }
  }
  return values;
}

}  // namespace hemiola
