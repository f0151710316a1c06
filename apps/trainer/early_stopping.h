// Where a run stands that ends by itself: which epoch was best, and whether it is worth going on.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "hemiola/events.h"

namespace hemiola {

struct EarlyStopping {
  uint32_t best = 0;    // the epoch with the best model, from 1; 0: none was evaluated
  bool learnt = false;  // no epoch for some time was better by much: further ones are not worth it
};

// The metric that decides: the first one, but one of validation data comes before one of test data.
// REQUIRES: there is one.
const Metric& deciding(const std::vector<Metric>& metrics);
// How far a model is from a perfect one.
double error_of(const Metric& metric);

// A task that solves a problem with one answer has the metric to_gain: the share of its objective
// that it can still gain. Then the last epoch is the best, and the run ends when next to nothing is
// left.
bool is_unsolved(const EpochRecord& epoch);

EarlyStopping early_stopping_of(std::span<const EpochRecord> epochs);

}  // namespace hemiola
