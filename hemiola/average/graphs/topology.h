// The values of `sync.topology` and their graphs. A graph depends only on the topology, the number
// of workers and the seed, so the nodes agree on it without messages.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "hemiola/average/graphs/graph.h"

namespace hemiola {

// Written as ring, torus, exponential, random(DEGREE), complete, star, tree,
// expander(DEGREE) or file(PATH). Below, i is one of n workers.
struct Topology {
  enum class Kind : uint8_t {
    ring,
    torus,        // a 2D grid that wraps around, as square as n allows; a ring when n is prime
    exponential,  // i has edges to i + 1, i + 2, i + 4, ... (mod n)
    random,       // a random regular graph
    complete,
    star,      // worker 0 in the middle
    tree,      // binary, worker 0 at the root
    expander,  // of 16 random regular graphs, the one on which averaging converges fastest
    file,      // edges from a file
  };

  Kind kind = Kind::ring;
  uint32_t degree = 0;      // for random and expander
  std::string path;         // for file
  std::vector<Edge> edges;  // for file: the result of parse_edges

  std::string text() const;  // as the user would write it
};

// Throws Error if `text` is invalid. For file(PATH) it does not read the file.
Topology parse_topology(std::string_view text);

// Each line has two worker numbers. Blank lines and text after # are ignored. Throws an Error with
// the file's `name` and the number of the invalid line.
std::vector<Edge> parse_edges(std::string_view text, std::string_view name);

// The connected graph of n workers. For random and expander, see random_regular.h.
// Throws Error if the edges of a file name a worker above n - 1, or do not connect all workers.
// REQUIRES: n > 0.
Graph graph_of(const Topology& topology, uint32_t n, uint64_t seed);

}  // namespace hemiola
