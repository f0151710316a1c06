// Groups the Lasso's features into blocks. Two workers that update correlated features at the same
// time would correct the same error and overshoot, so such features share a block, as in STRADS
// (Lee et al., NIPS 2014).
#pragma once

#include <vector>

#include "hemiola/core/types.h"
#include "models/lasso/columns.h"

namespace hemiola {

// Returns blocks of about `size` features, the same on all nodes. Among the 2,048 features most
// correlated with the label, any two with an absolute correlation above 0.5 share a block, however
// large it gets. Pairs are found by a count sketch, which may miss those below 0.7.
std::vector<std::vector<Key>> feature_blocks(const FeatureColumns& columns, uint32_t size);

}  // namespace hemiola
