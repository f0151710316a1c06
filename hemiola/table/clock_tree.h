// Finds the clock of the slowest worker of the job, and implements barriers.
//
// Bounded staleness needs to know which updates a row of parameters is certain to contain. A
// worker's clock is the number of steps that it has completed, and each node announces a *mark*:
// the clock of its slowest worker that is not waiting at a barrier, or infinity if all of them are.
//
// - With up to kFanOut nodes, every node sends its mark to every other. A mark arrives after the
//   node's earlier pushes (messages with updates). The rows that a node owns (those for which it
//   acts as the parameter server) therefore contain all updates that were made at a clock below the
//   smallest mark that it has received.
// - With more nodes that would cost too many messages. The nodes then form a tree: each sends its
//   parent the minimum of its subtree, and the root sends the overall minimum back down. A mark can
//   then overtake the pushes, so worker_at() may report a worker's clock only when the receivers
//   have acknowledged its pushes (needs_push_acks()).
//
// Invariants: between two barriers marks only grow, and the numbers of barriers that two nodes have
// passed differ by at most one.
#pragma once

#include <vector>

#include "hemiola/table/frames.h"

namespace hemiola::table {

class ClockTree {
 public:
  static constexpr uint32_t kFanOut = 8;
  // `place` has this node's rank and the numbers of nodes and workers.
  static bool needs_push_acks(const Place& place) { return place.nodes > kFanOut; }

  // With `only_barriers`, this node sends a mark only when all its workers (in a tree, all workers
  // of its subtree) are waiting at a barrier.
  ClockTree(const Place& place, Frames& frames, bool only_barriers);

  // A worker of this node has reached `clock`, or has come to a barrier at that clock.
  void worker_at(WorkerId worker, Clock clock);
  void worker_at_barrier(WorkerId worker, Clock clock);
  // Handles a message with a node's mark, or with the overall minimum from the parent in the tree
  // (Section::progress in messages.h). A *section* is one typed part of a network message. Returns
  // false if the section is malformed.
  bool handle(const ReceivedSection& section);
  // Acts on what the three methods above have reported: sends new marks to other nodes, and passes
  // the barrier if all workers are there.
  void update();

  // The clock of the job's slowest worker as far as this node knows, and that worker's node.
  Clock slowest() const { return job_.clock; }
  NodeId slowest_node() const { return job_.slowest; }
  // How many barriers the job has passed.
  uint32_t barriers() const { return job_.barriers; }
  // The clock at which all workers continued after the last barrier. A barrier sets every clock to
  // one more than the highest at which a worker came to it.
  Clock start() const { return job_.start; }

 private:
  // The latest mark that has been received from a node.
  struct Input {
    NodeId node;
    ClockMark mark;
  };

  ClockMark of_own_workers() const;
  // Returns the minimum of `mark` and the received marks.
  ClockMark with_inputs(ClockMark mark) const;
  void announce(const ClockMark& mark);
  // Adopts the overall minimum, and in a tree passes it on to the children.
  void advance(const ClockMark& job);

  const Place place_;
  Frames& frames_;  // the message streams to the other nodes
  const bool only_barriers_;
  const bool is_tree_;
  // The clocks of this node's workers. kClockNever stands for a worker that waits at the barrier.
  std::vector<Clock> workers_;
  Clock last_;                 // the highest clock at which one of them has come to the barrier
  std::vector<Input> inputs_;  // all other nodes, or the children in the tree
  ClockMark announced_;        // the last mark that this node has sent
  ClockMark job_;              // the overall minimum; its clock is never kClockNever
  bool needs_update_ = false;
};

}  // namespace hemiola::table
