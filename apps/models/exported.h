// Converts a table (a matrix of parameters) of a saved model into the values that are exported for
// use outside Hemiola. The model's manifest (its metadata file) says which kind of model it is and
// with which settings it was trained.
#pragma once

#include "models/linear/softmax.h"
#include "models/predictor.h"

namespace hemiola {

// Returns the values of a table. They are unchanged except for a linear model, which has a row of
// weights for each feature and the bias as its last row.
//
// A linear model is trained on centred data: under the squared loss the mean label is subtracted
// from the labels, and under the softmax loss each feature that occurs in all training examples has
// its mean subtracted. Other programs expect to compute weights * features + bias from the raw
// data, so the means are folded into the bias here.
inline Matrix exported_values(const ModelReader& model, const StoredTable& table) {
  Matrix values = model.values(table);
  const uint32_t bias = values.rows - 1;
  if (model.manifest().model != "linear") return values;
  const auto& settings = model.manifest().settings;
  const auto loss = settings.find("model.loss");
  if (loss == settings.end() || loss->second != "softmax") {
    // fact_or() reads a number that is saved with the model. "mean" is the mean label, or 0 if the
    // labels were not centred.
    values.row(bias)[0] += static_cast<float>(fact_or(model, "mean", 0));
  } else {
    // known() is a text saved with the model, which holds the mean subtracted from each feature.
    const std::vector<float> centre = SoftmaxForm::parse(model.known(), bias).centre;
    for (uint32_t f = 0; f < bias; ++f) {
      for (uint32_t c = 0; c < values.columns; ++c)
        values.row(bias)[c] -= centre[f] * values.row(f)[c];
    }
  }
  return values;
}

}  // namespace hemiola
