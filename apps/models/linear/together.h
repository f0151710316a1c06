// How the features of some examples go together. Nodes that merge a linear model need to know it:
// where many weights correct the same error, the nodes' changes must not add up.
#pragma once

#include <span>
#include <vector>

#include "models/linear/linear.h"

namespace hemiola {

// By feature, its mean over the examples.
std::vector<float> mean_example(const SparseSpans& data, std::span<const uint32_t> examples,
                                uint32_t features);

// By feature, the mean of its squares where it occurs. One that does not gets the mean of all.
std::vector<float> mean_squares(const SparseSpans& data, std::span<const uint32_t> examples,
                                uint32_t features);

// About how many features say the same: 1 if they are independent, 30 for 30 copies of one.
float features_alike(const SparseSpans& data, std::span<const uint32_t> examples,
                     uint32_t features);

}  // namespace hemiola
