// One node's knowledge of the clocks of all nodes, and of who has reached a barrier.
//
// Bounded staleness needs to know which updates a row is certain to contain. Each node therefore
// broadcasts a mark with its clock, which is that of its slowest worker that is not at a barrier. A
// mark with clock c arrives after all of that node's updates of clocks below c, so this node's rows
// contain all updates below the smallest mark.
//
// Invariants: between two barriers marks only grow, and nodes are at most one barrier apart.
#pragma once

#include <string>
#include <vector>

#include "hemiola/table/rows/messages.h"
#include "hemiola/table/rows/options.h"

namespace hemiola {

class ClockBoard {
 public:
  explicit ClockBoard(const Place& place);

  // A worker of this node starts clock `clock`, or has come to the barrier at `clock`.
  void worker_at(WorkerId worker, Clock clock);
  void worker_at_barrier(WorkerId worker, Clock clock);

  Clock worker_clock(WorkerId worker) const {
    return workers_[worker.value - place_.first_worker().value];
  }

  // Takes in another node's mark, unless it is older than the last.
  void mark(NodeId node, const MarkBody& mark);

  // What this node tells the others.
  const MarkBody& own() const { return marks_[place_.self.value]; }

  // The clock of the slowest worker of all; kClockNever when all are at the barrier.
  Clock slowest() const;

  // Passes the barrier if everybody is there. All clocks are then floor().
  bool pass_barrier();
  Clock floor() const { return own().start; }

  // The node with the smallest clock; why() says in words what it is waited for.
  NodeId slowest_node() const;
  std::string why() const;

 private:
  Clock clock_of(const MarkBody& mark) const;
  void update_own();

  Place place_;
  std::vector<MarkBody> marks_;  // by node, this one included
  std::vector<Clock> workers_;   // of this node; kClockNever: at the barrier
  Clock last_;                   // highest clock of a worker of this node at the barrier
};

}  // namespace hemiola
