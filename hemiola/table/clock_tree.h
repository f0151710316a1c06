// Finds the clock of the slowest worker of the job, and implements barriers.
//
// Bounded staleness needs to know which updates a row is certain to contain. A worker's clock is
// the number of steps that it has completed, and each node announces a *mark*: the clock of its
// slowest worker that is not waiting at a barrier.
//
// - With up to kFanOut nodes, every node sends its mark to every other. A mark arrives after the
//   node's earlier pushes (messages with updates). The rows that a node owns therefore contain all
//   updates of the clocks below the smallest mark that it has received.
// - With more nodes that would cost too many messages. The nodes then form a tree: each sends its
//   parent the minimum of its subtree, and the root sends the overall minimum back down. A mark no
//   longer travels behind the pushes, so the caller must report a worker's clock only when its
//   pushes have arrived (needs_receipts()).
//
// Invariants: between two barriers marks only grow, and nodes are at most one barrier apart.
#pragma once

#include <vector>

#include "hemiola/table/frames.h"

namespace hemiola::table {

class ClockTree {
 public:
  static constexpr uint32_t kFanOut = 8;
  static bool needs_receipts(const Place& place) { return place.nodes > kFanOut; }

  // With `only_barriers`, other nodes hear of this one only when it comes to a barrier.
  ClockTree(const Place& place, Frames& frames, bool only_barriers);

  // A worker of this node has begun `clock`, or has come to a barrier during it.
  void worker_at(WorkerId worker, Clock clock);
  void worker_at_barrier(WorkerId worker, Clock clock);
  // Handles a message with a node's mark, or with the overall minimum (`progress` in messages.h).
  // Returns false if it is malformed.
  bool take(const ReceivedSection& section);
  // Acts on the calls above: tells other nodes, and passes the barrier if all workers are there.
  void update();

  Clock slowest() const { return job_.clock; }
  NodeId slowest_node() const { return job_.slowest; }
  // How many barriers the job has passed.
  uint32_t barriers() const { return job_.barriers; }
  // The clock at which all workers continued after the last barrier.
  Clock start() const { return job_.start; }

 private:
  struct Input {
    NodeId node;
    ClockMark mark;
  };

  ClockMark of_own_workers() const;
  ClockMark with_inputs(ClockMark mark) const;
  void announce(const ClockMark& mark);
  void advance(const ClockMark& job);

  const Place place_;
  Frames& frames_;  // the message streams to the other nodes
  const bool only_barriers_;
  const bool is_tree_;
  std::vector<Clock> workers_;  // of this node; kClockNever: at the barrier
  Clock last_;                  // the highest clock at which one of them has come to the barrier
  std::vector<Input> inputs_;   // all other nodes, or the children in the tree
  ClockMark announced_;
  ClockMark job_;          // its clock is never kClockNever
  bool has_news_ = false;  // update() has something to act on
};

}  // namespace hemiola::table
