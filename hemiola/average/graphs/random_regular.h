// Random regular graphs, in which averaging converges fast although each worker has few neighbours.
#pragma once

#include "hemiola/average/graphs/graph.h"

namespace hemiola {

// A random connected graph in which each worker has `degree` neighbours: a regular graph whose
// edges are exchanged pairwise at random, many times each. If n * degree is odd, one worker has a
// neighbour fewer; if n <= degree + 1, the graph is complete. REQUIRES: n > 0, degree >= 2.
Graph random_regular(uint32_t n, uint32_t degree, uint64_t seed);

}  // namespace hemiola
