// Estimates from a sample how redundant a linear model's features are. The scheme `merge` needs
// this: when many weights correct the same error, the sum of the nodes' updates overshoots.
#pragma once

#include <span>
#include <vector>

#include "models/linear/linear.h"

namespace hemiola {

// Returns the mean of each feature. `examples` has the indices of the sample in `data`.
std::vector<float> mean_example(const SparseSpans& data, std::span<const uint32_t> examples,
                                uint32_t features);

// Each feature's mean is over the examples that have it. One without entries gets approximately the
// mean over all entries.
std::vector<float> mean_squares(const SparseSpans& data, std::span<const uint32_t> examples,
                                uint32_t features);

// Returns an estimate of how many features carry the same information: 1 if they are independent,
// and 30 for 30 copies of one.
float feature_redundancy(const SparseSpans& data, std::span<const uint32_t> examples,
                         uint32_t features);

}  // namespace hemiola
