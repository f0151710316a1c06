// Finds the clock of the job's slowest worker, and implements barriers. A node's mark has the clock
// of its slowest worker that is not waiting at a barrier, or infinity if all of them are.
//
// - With up to kFanOut nodes, every node sends its mark to every other, after its pushes. A node's
//   rows therefore contain all updates below the smallest mark that it has received.
// - More nodes form a tree, which sends minima up and the overall minimum down. A mark can then
//   overtake pushes, so worker_at() may report a clock only when they have been acknowledged.
//
// Invariants: between two barriers marks only grow, and two nodes are at most one barrier apart.
#pragma once

#include <vector>

#include "hemiola/table/frames.h"

namespace hemiola::table {

class ClockTree {
 public:
  static constexpr uint32_t kFanOut = 8;
  static bool needs_push_acks(const Place& place) { return place.nodes > kFanOut; }

  // With `only_barriers`, this node sends a mark only when all its workers (in a tree, all workers
  // of its subtree) are waiting at a barrier.
  ClockTree(const Place& place, Frames& frames, bool only_barriers);

  void worker_at(WorkerId worker, Clock clock);
  void worker_at_barrier(WorkerId worker, Clock clock);
  // Handles `mark` and `progress`. Returns false if the section is malformed.
  bool handle(const ReceivedSection& section);
  // Sends new marks, and passes the barrier if all workers are there.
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
  Frames& frames_;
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
