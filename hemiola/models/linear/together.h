// How the features of some examples go together. Nodes that merge a linear model need to know it:
// where many weights correct the same error, the nodes' changes must not add up.
#pragma once

#include <span>
#include <vector>

#include "hemiola/models/linear/linear.h"

namespace hemiola {

// By feature, its mean over the examples.
std::vector<float> mean_example(const SparseSpans& data, std::span<const uint32_t> examples,
                                uint32_t features);

// About how many frequent features say the same: the largest eigenvalue of their correlations. 1 if
// they are independent, 30 for 30 copies of one, 0 if none is frequent.
float features_alike(const SparseSpans& data, std::span<const uint32_t> examples,
                     uint32_t features);

}  // namespace hemiola
