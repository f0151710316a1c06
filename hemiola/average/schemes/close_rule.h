// Decides when a round of `backup_workers` (neighbour_rounds.h) closes without the slow workers.
//
// The replicas converge only if information keeps flowing between all workers. Rounds are therefore
// grouped into *cycles*, each of which ends when every edge of a spanning tree has been used. A
// worker closes the round once both ends of one of its tree edges are ready, if the cycle has not
// used that edge yet. With n workers a cycle lasts at most n - 1 rounds, and a worker misses at
// most 2 n - 4 consecutive rounds.
//
// This is a decentralised form of DTUR (Xiong, Yan, Singh, Li, arXiv 2102.06280, 2021).
// `subtree_used` goes up the tree, and `cycle` comes down to begin the next cycle with the round
// after the last use of a tree edge. Until `cycle` reaches a worker, all its tree edges count as
// used, so it cannot close a round prematurely.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "hemiola/average/graphs/graph.h"
#include "hemiola/core/message.h"

namespace hemiola {

struct TreeMessage {
  uint32_t to = 0;
  Kind kind{};         // `subtree_used` or `cycle`
  uint32_t round = 0;  // the first round of the cycle that the message is about
  // In `subtree_used`: the round after the last use of an edge in the sender's subtree.
  uint32_t extra = 0;

  friend bool operator==(const TreeMessage&, const TreeMessage&) = default;
};

// The state of one worker.
class TreeRule {
 public:
  // REQUIRES: `tree` is a spanning tree of `graph`. Its root is worker 0.
  TreeRule(const Graph& graph, const Graph& tree, uint32_t worker);

  // Returns why the current round may close, or an empty string if it may not. `ready` is indexed
  // by neighbour. REQUIRES: the worker itself is ready.
  std::string_view closes(std::span<const uint8_t> ready) const;

  // `used` is indexed by neighbour. Both ends of an edge must agree on it.
  void ended(uint32_t round, std::span<const uint8_t> used);

  // Returns false if the message is invalid.
  bool on_tree_message(uint32_t from, Kind kind, uint32_t round, uint32_t extra);

  // The first round of the current cycle, as far as this worker knows.
  uint32_t cycle() const { return cycle_; }

  std::vector<TreeMessage> take_tree_messages() { return std::exchange(outgoing_, {}); }

 private:
  struct TreeEdge {
    uint32_t other = 0;
    size_t neighbour_index = 0;  // the index of `other` among the graph's neighbours
    bool to_parent = false;
    uint32_t used_before = 0;          // the round after its last use; 0: never used
    uint32_t subtree_used_before = 0;  // for a child: the largest used_before in its subtree
    bool subtree_used = false;         // all edges of that subtree were used in this cycle
  };

  bool used_in_cycle(const TreeEdge& e) const { return e.used_before > cycle_; }
  void check_subtree();
  void begin_cycle(uint32_t round);

  std::vector<TreeEdge> edges_;
  std::vector<TreeMessage> outgoing_;
  bool root_ = false;
  uint32_t cycle_ = 0;
  bool reported_ = false;  // `subtree_used` has been sent in this cycle
};

}  // namespace hemiola
