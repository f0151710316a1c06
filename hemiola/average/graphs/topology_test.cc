#include "hemiola/average/graphs/topology.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>

#include "hemiola/average/graphs/graph_for_test.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

const char* const kTopologyTexts[] = {"ring", "torus", "exponential", "random(3)",  "random(4)",
                                      "star", "tree",  "complete",    "expander(3)"};

std::string message_thrown_by(auto&& call) {
  try {
    call();
  } catch (const Error& error) {
    return error.what();
  }
  return "no complaint";
}

TEST(Topology, Every_name_is_read_and_written_back) {
  for (const char* text : kTopologyTexts) EXPECT_EQ(parse_topology(text).text(), text);
  EXPECT_EQ(parse_topology("file(a b/c.txt)").path, "a b/c.txt");
  EXPECT_EQ(parse_topology("file(a b/c.txt)").text(), "file(a b/c.txt)");
}

TEST(Topology, An_invalid_name_is_rejected_with_the_valid_choices) {
  for (const char* text : {"", "rings", "ring(3)", "torus()", "file()", "file", "star(", "(3)"}) {
    const std::string message = message_thrown_by([&] { parse_topology(text); });
    EXPECT_NE(message.find("`" + std::string(text) + "`"), message.npos) << message;
    EXPECT_NE(message.find("exponential, random(N), complete"), message.npos) << message;
  }
  for (const char* text : {"random", "random()", "random(1)", "random(x)", "random(4", "random(-2)",
                           "random(4)x", "expander(2)", "expander(1001)", "random(4.5)"}) {
    const std::string message = message_thrown_by([&] { parse_topology(text); });
    EXPECT_NE(message.find("must be a whole number from"), message.npos) << message;
  }
}

TEST(Topology, Every_graph_is_connected_symmetric_and_the_same_each_time) {
  for (const char* text : kTopologyTexts) {
    const Topology topology = parse_topology(text);
    for (const uint32_t n : {1, 2, 3, 4, 5, 6, 7, 8, 12, 13, 16, 29, 64}) {
      SCOPED_TRACE(std::string(text) + " of " + std::to_string(n));
      const Graph graph = graph_of(topology, n, 3);
      ASSERT_EQ(graph.size(), n);
      EXPECT_TRUE(connected(graph));
      EXPECT_EQ(graph, graph_of(topology, n, 3));
      for (uint32_t i = 0; i < n; ++i) {
        const auto& neighbours = graph.neighbours[i];
        EXPECT_TRUE(std::adjacent_find(neighbours.begin(), neighbours.end(),
                                       std::greater_equal<>()) == neighbours.end());
        for (const uint32_t j : neighbours) {
          EXPECT_NE(i, j);
          EXPECT_TRUE(
              std::binary_search(graph.neighbours[j].begin(), graph.neighbours[j].end(), i));
        }
      }
    }
  }
}

TEST(Topology, Each_topology_has_the_expected_degrees) {
  const auto degrees = [](const char* text, uint32_t n) {
    std::vector<size_t> all;
    for (const auto& neighbours : graph_of(parse_topology(text), n, 1).neighbours)
      all.push_back(neighbours.size());
    return all;
  };
  EXPECT_EQ(degrees("ring", 6), std::vector<size_t>(6, 2));
  EXPECT_EQ(degrees("torus", 12), std::vector<size_t>(12, 4));
  EXPECT_EQ(degrees("torus", 7), std::vector<size_t>(7, 2));  // a ring, because 7 is prime
  EXPECT_EQ(degrees("complete", 5), std::vector<size_t>(5, 4));
  EXPECT_EQ(degrees("star", 4), (std::vector<size_t>{3, 1, 1, 1}));
  EXPECT_EQ(degrees("tree", 6), (std::vector<size_t>{2, 3, 2, 1, 1, 1}));
  EXPECT_EQ(degrees("random(5)", 20), std::vector<size_t>(20, 5));
  EXPECT_EQ(degrees("random(2)", 9), std::vector<size_t>(9, 2));
  EXPECT_EQ(degrees("expander(4)", 20), std::vector<size_t>(20, 4));
  EXPECT_EQ(degrees("random(6)", 5), std::vector<size_t>(5, 4));  // the complete graph
}

TEST(Topology, With_an_odd_sum_of_degrees_one_worker_has_a_neighbour_fewer) {
  const Graph graph = graph_of(parse_topology("random(3)"), 11, 8);
  size_t fewer = 0;
  for (const auto& neighbours : graph.neighbours) {
    fewer += neighbours.size() == 2;
    EXPECT_GE(neighbours.size(), 2u);
    EXPECT_LE(neighbours.size(), 3u);
  }
  EXPECT_EQ(fewer, 1u);
}

TEST(Topology, Random_graphs_differ_by_seed) {
  const Topology topology = parse_topology("random(4)");
  EXPECT_NE(graph_of(topology, 20, 1), graph_of(topology, 20, 2));
}

TEST(Topology, No_edge_of_a_random_graph_is_preferred) {
  constexpr uint32_t n = 8;
  constexpr int kDraws = 4000;
  std::vector<int> count(n * n, 0);
  for (int seed = 0; seed < kDraws; ++seed) {
    for (const Edge& e : edges_of(graph_of(parse_topology("random(3)"), n, seed))) {
      ++count[e.a * n + e.b];
    }
  }
  const double p = 3.0 / 7, sigma = std::sqrt(kDraws * p * (1 - p));
  for (uint32_t a = 0; a < n; ++a) {
    for (uint32_t b = a + 1; b < n; ++b) {
      EXPECT_NEAR(count[a * n + b], kDraws * p, 5 * sigma) << a << "-" << b;
    }
  }
}

TEST(Topology, An_expander_mixes_at_least_as_fast_as_the_random_graphs_it_is_chosen_from) {
  const double chosen = contraction_of(graph_of(parse_topology("expander(4)"), 48, 5));
  double sum = 0;
  for (uint64_t seed = 100; seed < 110; ++seed) {
    sum += contraction_of(graph_of(parse_topology("random(4)"), 48, seed));
  }
  EXPECT_LT(chosen, sum / 10);
  EXPECT_LT(chosen, contraction_of(graph_of(parse_topology("torus"), 48, 0)));
}

TEST(Topology, Exponential_connects_workers_that_are_a_power_of_two_apart) {
  const Graph graph = graph_of(parse_topology("exponential"), 10, 0);
  EXPECT_EQ(graph.neighbours[3], (std::vector<uint32_t>{1, 2, 4, 5, 7, 9}));
}

TEST(Topology, An_edge_file_may_contain_blank_lines_and_comments) {
  const auto edges = parse_edges("# my machines\n0 1\n\n 1\t2  # the slow link\r\n2 0", "net.txt");
  EXPECT_EQ(edges, (std::vector<Edge>{{0, 1}, {1, 2}, {2, 0}}));
  EXPECT_TRUE(parse_edges("", "net.txt").empty());
}

TEST(Topology, An_invalid_line_is_reported_with_its_number_and_the_reason) {
  const auto error_for = [](const char* text) {
    return message_thrown_by([&] { parse_edges(text, "net.txt"); });
  };
  EXPECT_EQ(error_for("0 1\n1 x\n"),
            "net.txt:2: `x` is not a worker number; each line must have two, as in `0 1`");
  EXPECT_EQ(error_for("0 1\n\n1 2 3"),
            "net.txt:3: expected two worker numbers, as in `0 1`, but found 3 words");
  EXPECT_EQ(error_for("4 4"),
            "net.txt:1: worker 4 cannot have an edge to itself; remove this line");
  EXPECT_NE(error_for("-1 2"), "no complaint");
  EXPECT_NE(error_for("7"), "no complaint");
  EXPECT_NE(error_for("0 99999999999"), "no complaint");
}

TEST(Topology, An_edge_file_must_connect_all_workers_of_the_job_and_name_no_others) {
  Topology topology = parse_topology("file(net.txt)");
  topology.edges = {{0, 1}, {1, 2}, {3, 4}};
  EXPECT_EQ(message_thrown_by([&] { graph_of(topology, 4, 0); }),
            "the graph in net.txt names worker 4, but this job has workers 0 to 3: remove its "
            "edges or start more workers");
  EXPECT_EQ(
      message_thrown_by([&] { graph_of(topology, 5, 0); }),
      "the graph in net.txt has no path from worker 0 to worker 3: add an edge that connects them");
  topology.edges.push_back({0, 4});
  EXPECT_EQ(edges_of(graph_of(topology, 5, 0)),
            (std::vector<Edge>{{0, 1}, {0, 4}, {1, 2}, {3, 4}}));
}

TEST(Topology, The_removed_one_peer_names_its_replacement) {
  EXPECT_TRUE(message_thrown_by([] { parse_topology("one-peer"); }).ends_with("use exponential"));
}

}  // namespace
}  // namespace hemiola
