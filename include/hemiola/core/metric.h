// A named measure of a model's quality, as it appears in events, metrics.jsonl and summary.json.
#pragma once

#include <string>

namespace hemiola {

struct Metric {
  std::string name;  // "rmse", "log_loss", "auc", "accuracy"
  double value = 0;
};

}  // namespace hemiola
