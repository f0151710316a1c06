// A graph in a form that tests can compare.
#pragma once

#include "hemiola/average/graphs/graph.h"

namespace hemiola {

// Returns the edges in sorted order. Each occurs once, with a < b.
inline std::vector<Edge> edges_of(const Graph& graph) {
  std::vector<Edge> edges;
  for (uint32_t a = 0; a < graph.size(); ++a) {
    for (const uint32_t b : graph.neighbours[a]) {
      if (a < b) edges.push_back({a, b});
    }
  }
  return edges;
}

}  // namespace hemiola
