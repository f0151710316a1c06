// Termination detection for neighbour_rounds.h. A pass may end only when no exchange is in flight,
// but each worker sees only its neighbours. An idle worker therefore sends a query that names a
// round along a spanning tree. A receiver forwards it, and answers when it has finished all earlier
// rounds and its other tree neighbours have answered.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "hemiola/average/schemes/close_rule.h"

namespace hemiola {

// The state of one worker.
class EndedRounds {
 public:
  // REQUIRES: `tree` is a spanning tree of the workers.
  EndedRounds(const Graph& tree, uint32_t worker);

  // This worker has finished all rounds before `round`, which never decreases.
  void reached(uint32_t round);
  void ask(uint32_t round);
  // Whether this worker knows that all workers have finished the rounds before `round`.
  bool all(uint32_t round) const;

  // Handles Kind::ask_ended and Kind::ended. Returns false if the message is invalid.
  bool on_tree_message(uint32_t from, Kind kind, uint32_t round);

  std::vector<TreeMessage> take_tree_messages() { return std::exchange(outgoing_, {}); }

 private:
  // The part of the tree that lies behind the edge to the neighbour `other`.
  struct Side {
    uint32_t other = 0;
    uint32_t ended = 0;  // all workers on that side have finished the rounds before this
    // The rounds that were named in the latest query or answer.
    uint32_t query_sent = 0;      // in this worker's query to that side
    uint32_t query_received = 0;  // in that side's query to this worker
    uint32_t answered = 0;        // in this worker's answer
  };

  // Answers the open queries that can be answered, and forwards the others.
  void answer();

  std::vector<Side> sides_;
  uint32_t round_ = 0;  // the latest argument of reached()
  std::vector<TreeMessage> outgoing_;
};

}  // namespace hemiola
