// What a model says about how nodes merge its rows (average/schemes/merging.h).
#pragma once

#include <cstdint>
#include <vector>

namespace hemiola {

struct MergePlan {
  // How the changes of several nodes become one: average/schemes/merge_rule.h.
  enum class Rule : uint8_t { mean, adagrad, short_sum };
  Rule rule = Rule::mean;

  // adagrad: the learning rate, times how many rows pull the same way in an example; and what
  // AdaGrad adds to its sums.
  float rate = 0;
  float first_squares = 0;

  // A round is cheap beside this many examples of a node. 0: as few rounds as possible.
  uint64_t examples = 0;

  // By table and row: how often in an epoch the row should be merged. Empty: in each round.
  std::vector<std::vector<float>> times;

  // A linear model, whose last row is the bias: by row, its feature's mean over the examples.
  std::vector<float> mean_example;
  // A linear model whose gradients do not tell its curvature: by row, that of a whole epoch.
  std::vector<float> curvature;
};

}  // namespace hemiola
