// A named measure of a model's quality, as it appears in the progress events that a training run
// passes to callbacks, and in the run's output files metrics.jsonl and summary.json.
#pragma once

#include <string>

namespace hemiola {

struct Metric {
  std::string name;  // "rmse", "log_loss", "auc", "accuracy"
  double value = 0;
};

}  // namespace hemiola
