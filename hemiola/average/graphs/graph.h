// Who may average with whom: a graph of the workers 0 .. n-1, its distances, trees and weights.
// Pure functions, so that every node finds the same by itself.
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

// Invariants: lists are sorted, without the worker itself and without duplicates; `near` is
// symmetric, and is the union of `out` and its reverse.
struct Graph {
  bool directed = false;
  std::vector<std::vector<uint32_t>> near;  // its neighbours, in either direction
  std::vector<std::vector<uint32_t>> out;   // to whom it sends; `near` if undirected

  uint32_t size() const { return static_cast<uint32_t>(near.size()); }

  friend bool operator==(const Graph&, const Graph&) = default;
};

// Ignores edges from a worker to itself; duplicates count once. REQUIRES: all ends are below n.
Graph graph_of_edges(uint32_t n, std::vector<Edge> edges, bool directed = false);

// Undirected: each edge once, a < b, sorted. Directed: from a to b, sorted.
std::vector<Edge> edges_of(const Graph& graph);

// The workers from which each worker receives, sorted.
std::vector<std::vector<uint32_t>> in_lists(const Graph& graph);

inline constexpr uint32_t kNoWay = std::numeric_limits<uint32_t>::max();

// The number of edges of `near` from `from` to each worker; kNoWay if there is no way.
std::vector<uint32_t> hops_from(const Graph& graph, uint32_t from);

// Over `near`; a graph of no or one worker is connected.
bool connected(const Graph& graph);

// Breadth-first from worker 0, lower numbers first: the same tree everywhere, with n-1 edges.
// REQUIRES: connected.
Graph spanning_tree(const Graph& graph);

// The weights of a worker's own replica and of those of near[i], in order. own + sum(of) = 1.
struct MixRow {
  double own = 1;
  std::vector<double> of;
};

// Metropolis weights: 1 / (1 + the larger degree of both ends) for an edge of `near`, the rest for
// the worker itself. Symmetric, not negative, doubly stochastic, and own > 0.
MixRow metropolis_row(const Graph& graph, uint32_t worker);

// The same if only some edges are used this round: used[j] for the one to near[worker][j]. The
// weight of an unused edge returns to the worker. Symmetric and doubly stochastic as long as both
// ends of each edge agree on it. Degrees are those of the whole graph, so nobody needs to know who
// else is active.
MixRow metropolis_row(const Graph& graph, uint32_t worker, std::span<const uint8_t> used);

// One round of Metropolis mixing multiplies the distance from the mean by this at most: the second
// largest eigenvalue in magnitude. Found by power iteration from below, to about three digits. 0
// for one worker. REQUIRES: connected, for less than 1.
double contraction_of(const Graph& graph);

}  // namespace hemiola
