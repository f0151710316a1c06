// The communication graph of the workers 0 .. n-1, with its distances, spanning trees and mixing
// weights. All functions are deterministic, so the nodes agree without communicating.
#pragma once

#include <compare>
#include <cstdint>
#include <limits>
#include <span>
#include <vector>

namespace hemiola {

struct Edge {
  uint32_t a = 0;
  uint32_t b = 0;

  friend auto operator<=>(const Edge&, const Edge&) = default;
};

// Adjacency lists by worker. They are sorted and contain neither duplicates nor the worker itself.
// `neighbours` is symmetric.
struct Graph {
  std::vector<std::vector<uint32_t>> neighbours;

  uint32_t size() const { return static_cast<uint32_t>(neighbours.size()); }

  friend bool operator==(const Graph&, const Graph&) = default;
};

// Ignores edges from a worker to itself; duplicates count once. REQUIRES: both ends of every edge
// are below n.
Graph graph_of_edges(uint32_t n, std::vector<Edge> edges);

inline constexpr uint32_t kUnreachable = std::numeric_limits<uint32_t>::max();

// The length of the shortest path from `from` to each worker, or kUnreachable.
std::vector<uint32_t> hops_from(const Graph& graph, uint32_t from);

// A graph of at most one worker is connected.
bool connected(const Graph& graph);

// The breadth-first tree from worker 0, which visits lower numbers first.
// REQUIRES: the graph is connected.
Graph spanning_tree(const Graph& graph);

// A row of the mixing matrix. neighbour_weights[i] belongs to the i-th neighbour.
struct MixRow {
  double own_weight = 1;
  std::vector<double> neighbour_weights;
};

// Metropolis weights: an edge gets 1 / (1 + the larger degree of its ends), and own_weight is 1
// minus the sum of these. The matrix is symmetric and doubly stochastic, and own_weight > 0.
MixRow metropolis_row(const Graph& graph, uint32_t worker);

// The weights for a round of averaging in which the edge to the i-th neighbour takes part only if
// used[i] != 0. The weight of an unused edge is added to own_weight. The matrix stays symmetric and
// doubly stochastic if both ends of each edge agree on its use. Degrees are those of the whole
// graph, so a worker need not know which other edges are used.
MixRow metropolis_row(const Graph& graph, uint32_t worker, std::span<const uint8_t> used);

// The second largest magnitude of an eigenvalue of the Metropolis matrix, approached from below to
// about three digits. It is 0 for one worker, and below 1 if the graph is connected.
double contraction_of(const Graph& graph);

}  // namespace hemiola
