// Groups the features of a Lasso regression into blocks. In each step, a worker updates the weights
// of one block's features. Two workers that update correlated features at the same time would both
// correct the same error and overshoot, so such features share a block. This follows STRADS (Lee et
// al., NIPS 2014).
#pragma once

#include <vector>

#include "hemiola/core/types.h"
#include "models/lasso/columns.h"

namespace hemiola {

// Puts each feature into one block of about `size` features, and returns the blocks as lists of
// feature numbers. `columns` holds the training data, stored feature by feature. Among the 2,048
// features that are most correlated with the label, any two whose correlation with each other
// exceeds 0.5 in absolute value share a block, however large the block gets. Candidate pairs are
// found with a count sketch (a short random projection) of each feature, so a pair whose
// correlation is below 0.7 may be missed. The result is the same on all nodes.
std::vector<std::vector<Key>> feature_blocks(const FeatureColumns& columns, uint32_t size);

}  // namespace hemiola
