// The graphs are sampled with the switch chain, a Markov chain on the simple graphs with given
// degrees whose stationary distribution is uniform. See Cooper, Dyer, Greenhill: Sampling regular
// graphs and a peer-to-peer network (Combinatorics, Probability and Computing 16, 2007).
#include "hemiola/average/graphs/random_regular.h"

#include <algorithm>
#include <numeric>

#include "hemiola/core/random.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

constexpr int kSwitchesPerEdge = 20;

std::vector<Edge> circulant_edges(uint32_t n, uint32_t degree) {
  std::vector<Edge> edges;
  for (uint32_t i = 0; i < n; ++i) {
    for (uint32_t hop = 1; hop <= degree / 2; ++hop) edges.push_back({i, (i + hop) % n});
  }
  if (degree % 2 == 1) {
    for (uint32_t i = 0; i < n / 2; ++i) edges.push_back({i, i + n / 2});
  }
  return edges;
}

class SwitchChain {
 public:
  SwitchChain(uint32_t n, std::vector<Edge> edges) : edges_(std::move(edges)), neighbours_(n) {
    for (const Edge& e : edges_) link(e);
  }

  // Replaces a-b and c-d by a-d and c-b, unless that makes a double edge or a loop.
  void try_switch(Random& random) {
    Edge& first = edges_[random.below(edges_.size())];
    Edge& second = edges_[random.below(edges_.size())];
    if (random.below(2)) std::swap(second.a, second.b);
    const Edge one{first.a, second.b}, two{second.a, first.b};
    if (one.a == one.b || two.a == two.b || linked(one) || linked(two)) return;
    unlink(first);
    unlink(second);
    link(first = one);
    link(second = two);
  }

  const std::vector<Edge>& edges() const { return edges_; }

 private:
  bool linked(const Edge& e) const { return std::ranges::contains(neighbours_[e.a], e.b); }
  void link(const Edge& e) {
    neighbours_[e.a].push_back(e.b);
    neighbours_[e.b].push_back(e.a);
  }
  void unlink(const Edge& e) {
    std::erase(neighbours_[e.a], e.b);
    std::erase(neighbours_[e.b], e.a);
  }

  std::vector<Edge> edges_;
  std::vector<std::vector<uint32_t>> neighbours_;
};

}  // namespace

Graph random_regular(uint32_t n, uint32_t degree, uint64_t seed) {
  HEMIOLA_CHECK(n > 0 && degree >= 2);
  Random random(seed);
  if (n <= degree + 1) {
    std::vector<Edge> all;
    for (uint32_t i = 0; i < n * n; ++i) all.push_back({i / n, i % n});
    return graph_of_edges(n, std::move(all));
  }
  if (degree == 2) {  // almost all 2-regular graphs are disconnected, so use a random cycle
    std::vector<uint32_t> order(n);
    std::iota(order.begin(), order.end(), 0u);
    shuffle(order, random);
    std::vector<Edge> edges;
    for (uint32_t i = 0; i < n; ++i) edges.push_back({order[i], order[(i + 1) % n]});
    return graph_of_edges(n, std::move(edges));
  }
  SwitchChain chain(n, circulant_edges(n, degree));
  const size_t switches = kSwitchesPerEdge * chain.edges().size();
  while (true) {  // for degree >= 3 nearly all of these graphs are connected
    for (size_t i = 0; i < switches; ++i) chain.try_switch(random);
    Graph graph = graph_of_edges(n, chain.edges());
    if (connected(graph)) return graph;
  }
}

}  // namespace hemiola
