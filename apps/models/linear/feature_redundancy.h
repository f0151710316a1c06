// Estimates how redundant the features of a linear model are, from a sample of the examples. The
// synchronisation method `merge`, in which nodes combine the changes that each has made to its own
// copy of the model, needs this: when many weights correct the same error, adding up the nodes'
// updates would overshoot.
#pragma once

#include <span>
#include <vector>

#include "models/linear/linear.h"

namespace hemiola {

// Returns the mean of each feature. Here and below, `examples` has the indices of the sample in
// `data`, and `features` is the number of features. A SparseSpans is a view of examples in
// compressed sparse row (CSR) form.
std::vector<float> mean_example(const SparseSpans& data, std::span<const uint32_t> examples,
                                uint32_t features);

// Returns for each feature the mean of its squared values, over the examples that have an entry for
// it. A feature without entries gets approximately the mean of the squares of all entries in the
// sample.
std::vector<float> mean_squares(const SparseSpans& data, std::span<const uint32_t> examples,
                                uint32_t features);

// Returns an estimate of how many features carry the same information: 1 if they are independent,
// and 30 for 30 copies of one.
float feature_redundancy(const SparseSpans& data, std::span<const uint32_t> examples,
                         uint32_t features);

}  // namespace hemiola
