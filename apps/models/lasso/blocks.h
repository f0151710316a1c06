// Which features a worker moves in one step. Two workers that move correlated features at the same
// time both correct the same error, so such features share a block. After STRADS (Lee et al., NIPS
// 2014).
#pragma once

#include <vector>

#include "hemiola/core/types.h"
#include "models/lasso/columns.h"

namespace hemiola {

// Each feature once, about `size` in a block. Of the 2,048 features that are most correlated with
// the label, those with a correlation beyond 0.5 share a block, however large it gets. A sketch
// finds them, which may miss a pair below 0.7. The same on all nodes.
std::vector<std::vector<Key>> feature_blocks(const FeatureColumns& columns, uint32_t size);

}  // namespace hemiola
