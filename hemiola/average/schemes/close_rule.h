// Decides when a round of averaging may go ahead without the slow workers. It is used by the
// synchronisation method `backup_workers`, in which workers average with their neighbours in a
// communication graph and do not wait for the slowest of them.
//
// In a round, each worker that has finished its step (is *ready*) averages its copy of the model
// with its ready neighbours. Once the round is *closed*, no further worker joins it
// (neighbour_rounds.h). Closing early avoids waiting for stragglers, but the copies converge only
// if information keeps flowing between all workers. Rounds are therefore grouped into cycles, and a
// cycle ends when every edge of a spanning tree has been *used*, that is, its two ends have
// averaged with each other. A worker closes the round as soon as it knows that both ends of one of
// its tree edges are ready, if that edge is still unused in the cycle. It tells its neighbours,
// which tell theirs, until all workers know. With n workers a cycle lasts at most n - 1 rounds, and
// a worker is left out of at most 2 n - 4 consecutive rounds.
//
// This is a decentralised form of DTUR, the distributed threshold-based update rule (Xiong, Yan,
// Singh, Li, arXiv 2102.06280, 2021). Each worker has its own TreeRule and knows only when its own
// edges were last used. It sends the message `subtree_used` to its parent when all edges of its
// subtree have been used in the cycle. The root then sends the message `cycle` down the tree to
// begin the next cycle, which starts with the round after the last use of a tree edge in the old
// cycle. Until `cycle` reaches a worker, all its tree edges still count as used, so it cannot close
// a round of the new cycle prematurely.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "hemiola/average/graphs/graph.h"
#include "hemiola/core/message.h"

namespace hemiola {

// A control message to the worker `to`. It carries no values of the model.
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

  // Returns the reason why the worker's current round may close, as a text for statistics, or an
  // empty string if it may not. ready[i] says whether the i-th neighbour is ready. REQUIRES: the
  // worker itself is ready.
  std::string_view closes(std::span<const uint8_t> ready) const;

  // The worker has finished a round. used[i] says whether the edge to the i-th neighbour was used
  // in it; both ends of an edge get the same answer.
  void ended(uint32_t round, std::span<const uint8_t> used);

  // Handles a message from the TreeRule of another worker. Returns false if it is invalid.
  bool on_tree_message(uint32_t from, Kind kind, uint32_t round, uint32_t extra);

  // The first round of the current cycle, as far as this worker knows.
  uint32_t cycle() const { return cycle_; }

  // Returns the messages that the caller must send.
  std::vector<TreeMessage> take_tree_messages() { return std::exchange(outgoing_, {}); }

 private:
  struct TreeEdge {
    uint32_t other = 0;                // the worker at the other end
    size_t neighbour_index = 0;        // the index of `other` among the graph's neighbours
    bool to_parent = false;            // whether `other` is this worker's parent
    uint32_t used_before = 0;          // the round after its last use; 0: never used
    uint32_t subtree_used_before = 0;  // for a child: the largest used_before in its subtree
    bool subtree_used = false;         // all edges of that subtree were used in this cycle
  };

  bool used_in_cycle(const TreeEdge& e) const { return e.used_before > cycle_; }
  // If all edges of this worker's subtree have been used, tells the parent, or on the root begins
  // the next cycle.
  void check_subtree();
  void begin_cycle(uint32_t round);

  std::vector<TreeEdge> edges_;
  std::vector<TreeMessage> outgoing_;
  bool root_ = false;
  uint32_t cycle_ = 0;     // see cycle()
  bool reported_ = false;  // `subtree_used` has been sent in this cycle
};

}  // namespace hemiola
