// For tests: generates regression examples whose labels follow a given formula.
#pragma once

#include <functional>

#include "hemiola/core/random.h"
#include "models/lasso/columns.h"

namespace hemiola::test {

// `shape` gets independent standard normal features, may change them, and returns the label.
inline SparseExamples shaped_examples(
    uint32_t examples, uint32_t features,
    const std::function<double(std::vector<float>&, Random&)>& shape) {
  SparseExamples set;
  set.features = features;
  Random random(1);
  std::vector<float> x(features);
  for (uint32_t e = 0; e < examples; ++e) {
    for (float& value : x) value = static_cast<float>(random.normal());
    set.label.push_back(static_cast<float>(shape(x, random)));
    for (uint32_t j = 0; j < features; ++j) {
      if (x[j] != 0) set.index.push_back(j), set.value.push_back(x[j]);
    }
    set.offset.push_back(set.index.size());
  }
  return set;
}

inline FeatureColumns columns_of(const SparseExamples& rows) {
  FeatureColumns columns;
  columns.fill(rows);
  return columns;
}

}  // namespace hemiola::test
