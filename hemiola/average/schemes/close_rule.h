// When a round may be closed though not all workers are ready: the threshold rule of dynamic backup
// workers (Xiong, Yan, Singh, Li, arXiv 2102.06280, 2021; DTUR), decided by the workers themselves.
//
// Rounds form epochs. Each round is closed by an edge that was not used in the epoch yet. So the
// edges used in an epoch connect all workers, and no worker misses rounds for longer than two
// epochs. Each worker has its own rule, which knows what the worker has seen; rules exchange notes.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "hemiola/average/graphs/graph.h"
#include "hemiola/core/message.h"

namespace hemiola {

// A small message to another worker.
struct Note {
  uint32_t to = 0;
  Kind kind{};
  uint32_t round = 0;
  uint32_t extra = 0;

  friend bool operator==(const Note&, const Note&) = default;
};

// Each edge of a spanning tree closes one round in an epoch. An epoch lasts at most n - 1 rounds,
// and a worker misses at most 2 n - 4 rounds in a row.
//
// Both ends of an edge know when it was last used; nobody needs to know of other edges. A worker
// tells its parent when all edges of its subtree were used in the epoch (`whole`). The root then
// begins the next epoch, with the round after the last of those uses (`epoch`). Until then no edge
// is left to close a round, so no round of the new epoch has been closed before.
class TreeRule {
 public:
  // REQUIRES: the tree's edges are edges of the graph.
  TreeRule(const Graph& graph, const Graph& tree, uint32_t worker);

  // The reason in words why the worker's current round may be closed; empty: not yet. REQUIRES: the
  // worker is ready; ready[i] tells whether near[i] is.
  std::string_view closes(std::span<const uint8_t> ready) const;

  // The worker has ended a round; used[i] tells whether the edge to near[i] was used in it. Both
  // ends of an edge are told the same.
  void ended(uint32_t round, std::span<const uint8_t> used);

  // A note of another worker's rule. Returns false for an invalid one.
  bool on_note(uint32_t from, Kind kind, uint32_t round, uint32_t extra);

  // The first round of the epoch, as far as this worker was told.
  uint32_t epoch() const { return epoch_; }

  std::vector<Note> take_notes() { return std::exchange(notes_, {}); }

 private:
  struct TreeEdge {
    uint32_t other = 0;
    size_t at = 0;              // among the graph's neighbours
    bool up = false;            // to the parent
    uint32_t used_before = 0;   // the round after its last use; 0: never used
    uint32_t whole_before = 0;  // the round after the last use below it
    bool whole = false;         // down: all edges below the child were used in this epoch
  };

  bool established(const TreeEdge& e) const { return e.used_before > epoch_; }
  void look_around();
  void begin_epoch(uint32_t round);

  std::vector<TreeEdge> edges_;
  std::vector<Note> notes_;
  bool root_ = false;
  uint32_t epoch_ = 0;
  bool told_ = false;  // the parent knows that the subtree is whole in this epoch
};

}  // namespace hemiola
