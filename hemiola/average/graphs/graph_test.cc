#include "hemiola/average/graphs/graph.h"

#include <gtest/gtest.h>

#include <cmath>

#include "hemiola/average/graphs/graph_for_test.h"
#include "hemiola/average/graphs/topology.h"
#include "hemiola/core/random.h"

namespace hemiola {
namespace {

const char* const kAllTopologies[] = {"ring", "torus", "exponential", "random(3)",  "random(4)",
                                      "star", "tree",  "complete",    "expander(3)"};

Graph named_graph(const char* text, uint32_t n) { return graph_of(parse_topology(text), n, 11); }

using Matrix = std::vector<std::vector<double>>;

Matrix matrix_of(const Graph& graph, const std::vector<std::vector<uint8_t>>& used) {
  const uint32_t n = graph.size();
  Matrix w(n, std::vector<double>(n, 0));
  for (uint32_t i = 0; i < n; ++i) {
    const MixRow row = metropolis_row(graph, i, used[i]);
    w[i][i] = row.own_weight;
    for (size_t j = 0; j < row.neighbour_weights.size(); ++j)
      w[i][graph.neighbours[i][j]] = row.neighbour_weights[j];
  }
  return w;
}

void expect_doubly_stochastic(const Matrix& w) {
  for (size_t i = 0; i < w.size(); ++i) {
    double row = 0, column = 0;
    EXPECT_GT(w[i][i], 0);
    for (size_t j = 0; j < w.size(); ++j) {
      row += w[i][j];
      column += w[j][i];
      EXPECT_GE(w[i][j], 0);
      EXPECT_EQ(w[i][j], w[j][i]);
    }
    EXPECT_NEAR(row, 1, 1e-12);
    EXPECT_NEAR(column, 1, 1e-12);
  }
}

TEST(Graph, Metropolis_weights_are_symmetric_and_doubly_stochastic) {
  for (const char* text : kAllTopologies) {
    for (const uint32_t n : {1, 2, 3, 4, 9, 16, 21}) {
      SCOPED_TRACE(std::string(text) + " of " + std::to_string(n));
      const Graph graph = named_graph(text, n);
      std::vector<std::vector<uint8_t>> used;
      for (uint32_t i = 0; i < n; ++i) used.emplace_back(graph.neighbours[i].size(), 1);
      expect_doubly_stochastic(matrix_of(graph, used));
    }
  }
}

// Unless `agreed` is set, the two ends of an edge choose independently.
std::vector<std::vector<uint8_t>> random_used_edges(const Graph& graph, bool agreed,
                                                    uint64_t seed) {
  std::vector<std::vector<uint8_t>> used(graph.size());
  for (uint32_t i = 0; i < graph.size(); ++i) {
    for (const uint32_t j : graph.neighbours[i]) {
      const uint64_t draw = agreed ? mix(seed, std::min(i, j), std::max(i, j)) : mix(seed, i, j);
      used[i].push_back(draw % 2);
    }
  }
  return used;
}

TEST(Graph, Any_subset_of_the_edges_on_which_both_ends_agree_gives_doubly_stochastic_weights) {
  for (const char* text : kAllTopologies) {
    const Graph graph = named_graph(text, 17);
    for (uint64_t seed = 0; seed < 20; ++seed) {
      expect_doubly_stochastic(matrix_of(graph, random_used_edges(graph, true, seed)));
    }
  }
}

TEST(Graph, Columns_do_not_sum_to_one_if_the_ends_of_an_edge_disagree_on_its_use) {
  const Graph graph = named_graph("random(4)", 17);
  double worst = 0;
  const Matrix w = matrix_of(graph, random_used_edges(graph, false, 1));
  for (size_t j = 0; j < w.size(); ++j) {
    double column = 0;
    for (const auto& row : w) column += row[j];
    worst = std::max(worst, std::abs(column - 1));
  }
  EXPECT_GT(worst, 0.1);
}

uint32_t diameter(const Graph& graph) {
  uint32_t longest = 0;
  for (uint32_t i = 0; i < graph.size(); ++i) {
    for (const uint32_t hops : hops_from(graph, i)) longest = std::max(longest, hops);
  }
  return longest;
}

TEST(Graph, Hop_counts_and_diameters_match_the_known_values_for_each_topology) {
  EXPECT_EQ(hops_from(named_graph("ring", 7), 2), (std::vector<uint32_t>{2, 1, 0, 1, 2, 3, 3}));
  EXPECT_EQ(diameter(named_graph("ring", 9)), 4u);
  EXPECT_EQ(diameter(named_graph("torus", 16)), 4u);
  EXPECT_EQ(diameter(named_graph("star", 9)), 2u);
  EXPECT_EQ(diameter(named_graph("complete", 9)), 1u);
  EXPECT_EQ(diameter(named_graph("tree", 15)), 6u);
  EXPECT_EQ(diameter(named_graph("ring", 1)), 0u);
}

TEST(Graph, A_graph_in_two_parts_is_not_connected) {
  const Graph parts = graph_of_edges(4, {{0, 1}, {2, 3}});
  EXPECT_FALSE(connected(parts));
  EXPECT_EQ(hops_from(parts, 3), (std::vector<uint32_t>{kUnreachable, kUnreachable, 1, 0}));
  EXPECT_TRUE(connected(graph_of_edges(4, {{0, 1}, {2, 3}, {1, 3}})));
}

TEST(Graph, Self_loops_and_duplicate_edges_are_ignored) {
  const Graph graph = graph_of_edges(3, {{0, 1}, {1, 0}, {0, 1}, {2, 2}});
  EXPECT_EQ(edges_of(graph), (std::vector<Edge>{{0, 1}}));
}

TEST(Graph, A_spanning_tree_preserves_the_distance_of_every_worker_from_worker_0) {
  for (const char* text : kAllTopologies) {
    for (const uint32_t n : {1, 2, 3, 10, 25}) {
      const Graph graph = named_graph(text, n);
      const Graph tree = spanning_tree(graph);
      EXPECT_EQ(edges_of(tree).size(), n - 1) << text;
      EXPECT_TRUE(connected(tree));
      EXPECT_EQ(hops_from(tree, 0), hops_from(graph, 0)) << text << " of " << n;
      EXPECT_EQ(tree, spanning_tree(graph));
      for (uint32_t i = 0; i < n; ++i) {
        EXPECT_TRUE(std::includes(graph.neighbours[i].begin(), graph.neighbours[i].end(),
                                  tree.neighbours[i].begin(), tree.neighbours[i].end()));
      }
    }
  }
}

TEST(Graph, The_contraction_equals_the_magnitude_of_the_second_largest_eigenvalue) {
  const double pi = std::acos(-1.0);
  EXPECT_NEAR(contraction_of(named_graph("ring", 12)), (1 + 2 * std::cos(2 * pi / 12)) / 3, 1e-3);
  EXPECT_NEAR(contraction_of(named_graph("complete", 8)), 0, 1e-9);
  EXPECT_NEAR(contraction_of(named_graph("star", 5)), 4.0 / 5, 1e-3);
  // On a 4 x 4 torus all weights are 1/5, so the eigenvalue is (1 + 2 + 2 cos(pi / 2)) / 5.
  EXPECT_NEAR(contraction_of(named_graph("torus", 16)), 0.6, 1e-3);
  EXPECT_EQ(contraction_of(named_graph("ring", 1)), 0);
}

// Checks V(k+1) <= rho^2 V(k), where V(k) is the squared distance from the initial mean after k
// rounds.
TEST(Graph, Mixing_multiplies_the_distance_from_the_mean_by_at_most_the_contraction) {
  for (const char* text : kAllTopologies) {
    const Graph graph = named_graph(text, 18);
    const double rho = contraction_of(graph) * 1.001 + 1e-9;
    Random random(2);
    std::vector<double> x(18);
    for (double& v : x) v = random.normal();
    double sum = 0;
    for (const double v : x) sum += v;
    double before = std::numeric_limits<double>::infinity();
    for (int round = 0; round < 10; ++round) {
      double distance = 0;
      for (const double v : x) distance += (v - sum / 18) * (v - sum / 18);
      EXPECT_LE(distance, rho * rho * before + 1e-24) << text;
      before = distance;
      std::vector<double> next(18);
      for (uint32_t i = 0; i < 18; ++i) {
        const MixRow row = metropolis_row(graph, i);
        next[i] = row.own_weight * x[i];
        for (size_t j = 0; j < row.neighbour_weights.size(); ++j)
          next[i] += row.neighbour_weights[j] * x[graph.neighbours[i][j]];
      }
      x = next;
    }
  }
}

}  // namespace
}  // namespace hemiola
