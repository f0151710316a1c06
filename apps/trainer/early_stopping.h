// Finds the best epoch so far, and decides whether further epochs are worthwhile.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "hemiola/events.h"

namespace hemiola {

struct EarlyStopping {
  uint32_t best = 0;  // the epoch with the best model, counted from 1; 0: none was evaluated
  bool should_stop = false;
};

// Models are compared by the first validation metric, or else `log_loss`, or else the first metric.
// REQUIRES: `metrics` is not empty.
const Metric& deciding_metric(const std::vector<Metric>& metrics);
// Lower is better: a loss or RMSE stays as it is, any other value is subtracted from 1, and one
// that is not finite gives infinity.
double error_of(const Metric& metric);

// Whether the epoch reports a `to_gain` above 1e-10 (LoadedTask::solves_to_convergence). For a
// problem with that metric, the last epoch is the best.
bool is_unsolved(const EpochRecord& epoch);

// Training should stop when error_of() has not fallen by more than 0.1 % for two evaluations and
// for 30,000 / (examples per epoch) epochs, but at least 3 and at most 30.
EarlyStopping early_stopping_of(std::span<const EpochRecord> epochs);

}  // namespace hemiola
