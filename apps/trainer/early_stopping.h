// Early stopping: finds the epoch with the best model so far, and decides from the evaluations
// whether further epochs are worthwhile.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "hemiola/events.h"

namespace hemiola {

struct EarlyStopping {
  uint32_t best = 0;         // the epoch with the best model, counted from 1; 0: none was evaluated
  bool should_stop = false;  // see early_stopping_of() for the rule
};

// The metric by which models are compared. It is the first of `metrics` that was computed on
// validation data. If there is none, it is `log_loss` if there is such a metric, and otherwise the
// first one.
// REQUIRES: `metrics` is not empty.
const Metric& deciding_metric(const std::vector<Metric>& metrics);
// Converts the metric so that lower is always better: a loss or an RMSE stays as it is, and any
// other value, such as an accuracy, is subtracted from 1. A value that is not finite gives
// infinity.
double error_of(const Metric& metric);

// A training problem with a unique optimum, such as the Lasso, reports the metric `to_gain`, which
// is the fraction by which its objective can still fall. For such a problem the last epoch is the
// best, and training ends when `to_gain` is at most 1e-10. Returns true if the results of `epoch`
// include `to_gain` and it has not reached that limit.
bool is_unsolved(const EpochRecord& epoch);

// Decides from the results of all epochs so far, in order. An improvement counts as real if it
// lowers error_of() by more than 0.1 %. Training should stop when there has been no real
// improvement for at least 3 epochs and at least two evaluations. With few examples per epoch,
// it waits longer than 3 epochs: 30,000 divided by the examples per epoch, but at most 30 epochs.
EarlyStopping early_stopping_of(std::span<const EpochRecord> epochs);

}  // namespace hemiola
