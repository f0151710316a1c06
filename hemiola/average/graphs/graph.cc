#include "hemiola/average/graphs/graph.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "hemiola/core/random.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

void sort_and_deduplicate(std::vector<uint32_t>& list) {
  std::sort(list.begin(), list.end());
  list.erase(std::unique(list.begin(), list.end()), list.end());
}

double metropolis_weight(const Graph& graph, uint32_t a, uint32_t b) {
  return 1.0 / (1.0 + static_cast<double>(
                          std::max(graph.neighbours[a].size(), graph.neighbours[b].size())));
}

void subtract_mean(std::vector<double>& x) {
  double sum = 0;
  for (const double v : x) sum += v;
  for (double& v : x) v -= sum / static_cast<double>(x.size());
}

double euclidean_norm(const std::vector<double>& x) {
  double sum = 0;
  for (const double v : x) sum += v * v;
  return std::sqrt(sum);
}

}  // namespace

Graph graph_of_edges(uint32_t n, std::vector<Edge> edges) {
  Graph graph{std::vector<std::vector<uint32_t>>(n)};
  for (const Edge& e : edges) {
    HEMIOLA_CHECK(e.a < n && e.b < n);
    if (e.a == e.b) continue;
    graph.neighbours[e.a].push_back(e.b);
    graph.neighbours[e.b].push_back(e.a);
  }
  for (auto& list : graph.neighbours) sort_and_deduplicate(list);
  return graph;
}

std::vector<uint32_t> hops_from(const Graph& graph, uint32_t from) {
  std::vector<uint32_t> hops(graph.size(), kUnreachable);
  std::vector<uint32_t> queue{from};
  hops.at(from) = 0;
  for (size_t i = 0; i < queue.size(); ++i) {
    for (const uint32_t next : graph.neighbours[queue[i]]) {
      if (hops[next] != kUnreachable) continue;
      hops[next] = hops[queue[i]] + 1;
      queue.push_back(next);
    }
  }
  return hops;
}

bool connected(const Graph& graph) {
  if (graph.size() == 0) return true;
  const auto hops = hops_from(graph, 0);
  return !std::ranges::contains(hops, kUnreachable);
}

Graph spanning_tree(const Graph& graph) {
  std::vector<Edge> edges;
  std::vector<uint8_t> seen(graph.size(), 0);
  std::vector<uint32_t> queue;
  if (graph.size() > 0) {
    queue.push_back(0);
    seen[0] = 1;
  }
  for (size_t i = 0; i < queue.size(); ++i) {
    const uint32_t at = queue[i];
    for (const uint32_t next : graph.neighbours[at]) {
      if (seen[next]) continue;
      seen[next] = 1;
      edges.push_back({at, next});
      queue.push_back(next);
    }
  }
  HEMIOLA_CHECK(queue.size() == graph.size());
  return graph_of_edges(graph.size(), std::move(edges));
}

MixRow metropolis_row(const Graph& graph, uint32_t worker) {
  const std::vector<uint8_t> all(graph.neighbours.at(worker).size(), 1);
  return metropolis_row(graph, worker, all);
}

MixRow metropolis_row(const Graph& graph, uint32_t worker, std::span<const uint8_t> used) {
  const auto& neighbours = graph.neighbours.at(worker);
  HEMIOLA_CHECK(used.size() == neighbours.size());
  MixRow row;
  row.neighbour_weights.reserve(neighbours.size());
  for (size_t j = 0; j < neighbours.size(); ++j) {
    row.neighbour_weights.push_back(used[j] ? metropolis_weight(graph, worker, neighbours[j]) : 0);
    row.own_weight -= row.neighbour_weights.back();
  }
  return row;
}

double contraction_of(const Graph& graph) {
  const uint32_t n = graph.size();
  if (n < 2) return 0;
  std::vector<MixRow> rows;
  for (uint32_t i = 0; i < n; ++i) rows.push_back(metropolis_row(graph, i));
  // Power iteration. The initial vector is random, so that it shares no symmetry with the graph.
  // Only operations that round identically on every machine are used, because all nodes must choose
  // the same graph based on the result.
  std::vector<double> x(n), mixed(n);
  Random random(n);
  for (double& v : x) v = random.uniform(-1, 1);
  subtract_mean(x);
  double norm_before = euclidean_norm(x), factor = 0;
  for (int step = 0; step < 2000; ++step) {
    for (uint32_t i = 0; i < n; ++i) {
      mixed[i] = rows[i].own_weight * x[i];
      const auto& neighbours = graph.neighbours[i];
      for (size_t j = 0; j < neighbours.size(); ++j)
        mixed[i] += rows[i].neighbour_weights[j] * x[neighbours[j]];
    }
    subtract_mean(mixed);
    const double norm_after = euclidean_norm(mixed);
    if (norm_after < 1e-14 * norm_before) return 0;
    const double previous_factor = std::exchange(factor, norm_after / norm_before);
    if (std::abs(factor - previous_factor) < 1e-7) break;
    for (uint32_t i = 0; i < n; ++i) x[i] = mixed[i] / norm_after;
    norm_before = 1;
  }
  return factor;
}

}  // namespace hemiola
