// Random regular graphs, which mix fast although each worker has few neighbours.
#pragma once

#include "hemiola/average/graphs/graph.h"

namespace hemiola {

// A random connected graph of n workers, each with `degree` neighbours. If n * degree is odd, one
// worker has a neighbour fewer; if n <= degree + 1, the graph is complete.
// REQUIRES: n > 0, degree >= 2.
Graph random_regular(uint32_t n, uint32_t degree, uint64_t seed);

}  // namespace hemiola
