// A measure of quality, by name.
#pragma once

#include <string>

namespace hemiola {

struct Metric {
  std::string name;  // "rmse", "log_loss", "auc", "accuracy"
  double value = 0;
};

}  // namespace hemiola
