// Termination detection for training in which workers average their models with their neighbours in
// a graph, in numbered rounds (neighbour_rounds.h). It lets a worker learn that all workers have
// finished all rounds before a given one.
//
// A pass over the data may end only when no exchange of models is in flight, but each worker sees
// only its neighbours. A worker that runs out of data therefore sends a query, which names a round,
// along a spanning tree. The receiver forwards the query to its other tree neighbours, and answers
// when it has itself finished all rounds before the named one, and those neighbours have answered.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "hemiola/average/schemes/close_rule.h"

namespace hemiola {

// The state of one worker.
class EndedRounds {
 public:
  // `worker` is the number of this worker. REQUIRES: `tree` is a spanning tree of the workers.
  EndedRounds(const Graph& tree, uint32_t worker);

  // This worker has finished all rounds before `round`, which never decreases.
  void reached(uint32_t round);
  // Starts a query that asks whether all workers have finished the rounds before `round`.
  void ask(uint32_t round);
  // Whether this worker knows that all workers have finished the rounds before `round`.
  bool all(uint32_t round) const;

  // Handles a query (Kind::ask_ended) or an answer (Kind::ended) from another worker. Returns false
  // if the message is invalid.
  bool on_tree_message(uint32_t from, Kind kind, uint32_t round);

  // Returns the messages that have accumulated since the last call, which the caller must send.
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
