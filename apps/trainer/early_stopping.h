// Early stopping: finds the epoch with the best model so far, and decides from the evaluations
// whether further epochs are worthwhile.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "hemiola/events.h"

namespace hemiola {

struct EarlyStopping {
  uint32_t best = 0;    // the epoch with the best model, from 1; 0: none was evaluated
  bool learnt = false;  // the last epochs brought no real improvement, so training should stop
};

// The metric by which models are compared. It is the first metric of the validation data, or the
// first of all metrics if there are no validation data. REQUIRES: `metrics` is not empty.
const Metric& deciding(const std::vector<Metric>& metrics);
// The metric as a distance from a perfect model, so that lower is always better.
double error_of(const Metric& metric);

// A task with a unique optimum, such as the Lasso, has the metric `to_gain`, which is the fraction
// by which its objective can still fall. For such a task the last epoch is the best, and the run
// ends when that metric is almost 0. Returns whether the epoch has that metric and it is not yet
// that small.
bool is_unsolved(const EpochRecord& epoch);

EarlyStopping early_stopping_of(std::span<const EpochRecord> epochs);

}  // namespace hemiola
