#include "hemiola/average/graphs/topology.h"

#include <fmt/format.h>

#include <algorithm>

#include "hemiola/average/graphs/random_regular.h"
#include "hemiola/core/random.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/number_text.h"

namespace hemiola {
namespace {

using TopologyKind = Topology::Kind;

constexpr struct {
  TopologyKind kind;
  std::string_view name;
} kTopologyNames[] = {
    {TopologyKind::ring, "ring"},
    {TopologyKind::torus, "torus"},
    {TopologyKind::exponential, "exponential"},
    {TopologyKind::random, "random"},
    {TopologyKind::complete, "complete"},
    {TopologyKind::star, "star"},
    {TopologyKind::tree, "tree"},
    {TopologyKind::expander, "expander"},
    {TopologyKind::file, "file"},
};

constexpr uint32_t kMaxDegree = 1000;

uint32_t parse_degree(TopologyKind kind, std::string_view digits, std::string_view topology_text) {
  const uint32_t min_degree = kind == TopologyKind::random ? 2 : 3;
  uint32_t degree = 0;
  if (!parse_all(digits, degree) || degree < min_degree || degree > kMaxDegree) {
    throw Error(
        fmt::format("the number of neighbours in `{}` must be a whole number from {} to {}, as in "
                    "`random(4)` or `expander(4)`",
                    topology_text, min_degree, kMaxDegree));
  }
  return degree;
}

std::vector<Edge> edges_with_hop(uint32_t n, uint32_t hop) {
  std::vector<Edge> edges;
  for (uint32_t i = 0; i < n; ++i) edges.push_back({i, (i + hop) % n});
  return edges;
}

std::vector<Edge> torus_edges(uint32_t n) {
  uint32_t rows = 1;
  for (uint32_t r = 2; r * r <= n; ++r) {
    if (n % r == 0) rows = r;
  }
  const uint32_t columns = n / rows;
  std::vector<Edge> edges;
  for (uint32_t i = 0; i < n; ++i) {
    const uint32_t row = i / columns, column = i % columns;
    edges.push_back({i, row * columns + (column + 1) % columns});
    edges.push_back({i, (row + 1) % rows * columns + column});
  }
  return edges;
}

std::vector<Edge> exponential_edges(uint32_t n) {
  std::vector<Edge> edges;
  for (uint32_t hop = 1; hop < n; hop *= 2) {
    for (const Edge& e : edges_with_hop(n, hop)) edges.push_back(e);
  }
  return edges;
}

std::vector<Edge> complete_edges(uint32_t n) {
  std::vector<Edge> edges;
  for (uint32_t a = 0; a < n; ++a) {
    for (uint32_t b = a + 1; b < n; ++b) edges.push_back({a, b});
  }
  return edges;
}

Graph file_graph(const Topology& topology, uint32_t n) {
  for (const Edge& e : topology.edges) {
    const uint32_t larger_end = std::max(e.a, e.b);
    if (larger_end >= n) {
      throw Error(
          fmt::format("the graph in {} names worker {}, but this job has workers 0 to {}: remove "
                      "its edges or start more workers",
                      topology.path, larger_end, n - 1));
    }
  }
  Graph graph = graph_of_edges(n, topology.edges);
  const auto hops = hops_from(graph, 0);
  const auto unreachable = std::find(hops.begin(), hops.end(), kUnreachable);
  if (unreachable != hops.end()) {
    throw Error(fmt::format(
        "the graph in {} has no path from worker 0 to worker {}: add an edge that connects them",
        topology.path, unreachable - hops.begin()));
  }
  return graph;
}

Graph expander_graph(uint32_t n, uint32_t degree, uint64_t seed) {
  constexpr int kCandidates = 16;
  Graph best;
  double best_factor = 2;
  for (int i = 0; i < kCandidates; ++i) {
    Graph graph = random_regular(n, degree, mix(seed, static_cast<uint64_t>(i)));
    const double factor = contraction_of(graph);
    if (factor >= best_factor) continue;
    best_factor = factor;
    best = std::move(graph);
  }
  return best;
}

std::vector<Edge> tree_edges(uint32_t n, uint32_t children) {
  std::vector<Edge> edges;
  for (uint32_t i = 1; i < n; ++i) edges.push_back({(i - 1) / children, i});
  return edges;
}

uint32_t parse_worker_number(std::string_view word, std::string_view name, size_t line) {
  uint32_t number = 0;
  if (!parse_all(word, number)) {
    throw Error(
        fmt::format("{}:{}: `{}` is not a worker number; each line must have two, as in `0 1`",
                    name, line, word));
  }
  return number;
}

std::vector<std::string_view> words_of(std::string_view line) {
  constexpr std::string_view kBlank = " \t\r";
  std::vector<std::string_view> words;
  for (size_t at = line.find_first_not_of(kBlank); at != std::string_view::npos;) {
    const size_t end = std::min(line.find_first_of(kBlank, at), line.size());
    words.push_back(line.substr(at, end - at));
    at = line.find_first_not_of(kBlank, end);
  }
  return words;
}

}  // namespace

std::string Topology::text() const {
  for (const auto& [known, name] : kTopologyNames) {
    if (known != kind) continue;
    if (kind == TopologyKind::file) return "file(" + path + ")";
    if (degree > 0) return fmt::format("{}({})", name, degree);
    return std::string(name);
  }
  HEMIOLA_CHECK(false);
}

Topology parse_topology(std::string_view text) {
  const size_t open = text.find('(');
  const bool closed = open != std::string_view::npos && text.ends_with(')');
  const std::string_view name = text.substr(0, open);
  const std::string_view inner =
      closed ? text.substr(open + 1, text.size() - open - 2) : std::string_view();
  for (const auto& [kind, known] : kTopologyNames) {
    if (name != known) continue;
    if (kind == TopologyKind::random || kind == TopologyKind::expander) {
      return {.kind = kind, .degree = parse_degree(kind, inner, text)};
    }
    if (kind == TopologyKind::file && !inner.empty())
      return {.kind = kind, .path = std::string(inner)};
    if (kind != TopologyKind::file && open == std::string_view::npos) return {.kind = kind};
  }
  if (text == "one-peer") throw Error("the topology `one-peer` was removed: use exponential");
  throw Error("unknown topology `" + std::string(text) +
              "`: use ring, torus, exponential, random(N), complete, star, tree, "
              "expander(N) or file(PATH)");
}

std::vector<Edge> parse_edges(std::string_view text, std::string_view name) {
  std::vector<Edge> edges;
  for (size_t line = 1; !text.empty(); ++line) {
    const size_t end = std::min(text.find('\n'), text.size());
    const std::string_view line_text = text.substr(0, end);
    text.remove_prefix(std::min(end + 1, text.size()));
    const auto words = words_of(line_text.substr(0, line_text.find('#')));
    if (words.empty()) continue;
    if (words.size() != 2) {
      throw Error(fmt::format("{}:{}: expected two worker numbers, as in `0 1`, but found {} words",
                              name, line, words.size()));
    }
    edges.push_back(
        {parse_worker_number(words[0], name, line), parse_worker_number(words[1], name, line)});
    if (edges.back().a == edges.back().b) {
      throw Error(fmt::format("{}:{}: worker {} cannot have an edge to itself; remove this line",
                              name, line, edges.back().a));
    }
  }
  return edges;
}

Graph graph_of(const Topology& topology, uint32_t n, uint64_t seed) {
  HEMIOLA_CHECK(n > 0);
  switch (topology.kind) {
    case TopologyKind::ring:
      return graph_of_edges(n, edges_with_hop(n, 1));
    case TopologyKind::torus:
      return graph_of_edges(n, torus_edges(n));
    case TopologyKind::exponential:
      return graph_of_edges(n, exponential_edges(n));
    case TopologyKind::random:
      return random_regular(n, topology.degree, seed);
    case TopologyKind::complete:
      return graph_of_edges(n, complete_edges(n));
    case TopologyKind::star:
      return graph_of_edges(n, tree_edges(n, std::max(n - 1, 1u)));
    case TopologyKind::tree:
      return graph_of_edges(n, tree_edges(n, 2));
    case TopologyKind::expander:
      return expander_graph(n, topology.degree, seed);
    case TopologyKind::file:
      return file_graph(topology, n);
  }
  HEMIOLA_CHECK(false);
}

}  // namespace hemiola
