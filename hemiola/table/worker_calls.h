// Handles the calls (requests) of a node's workers to the distributed parameter tables, such as
// fetching rows, pushing updates or ending a step (calls.h), and completes each when the worker may
// continue.
//
// It also reports the clocks of this node's workers to the ClockTree, which finds the job's slowest
// worker. A worker's clock, the number of steps that it has completed, is reported only when the
// updates of these steps have been delivered to the other nodes, because a node that learns of the
// clock assumes that it has received these updates.
#pragma once

#include <deque>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "hemiola/table/clock_tree.h"
#include "hemiola/table/safe_points.h"

namespace hemiola::table {

class WorkerCalls {
 public:
  // `services` has one object for each table, which exchanges its rows and updates with other
  // nodes, and `context` is the state that they share. `safe_points` tracks when a worker's updates
  // have reached the backups, the duplicates of the rows on a second node.
  WorkerCalls(Context& context, std::span<const std::unique_ptr<TableService>> services,
              ClockTree& clocks, SafePoints& safe_points)
      : context_(context), services_(services), clocks_(clocks), safe_points_(safe_points) {}

  // Starts to handle a call. The call is pending until complete_calls() completes it.
  void handle(TableCall& call);
  // Reports to the ClockTree the clocks whose updates have been delivered by now.
  void report_delivered_clocks();
  // Completes the calls that need not wait any longer, and logs a warning for every 10 s that a
  // call has waited.
  void complete_calls();

 private:
  // A call that has not been completed yet.
  struct Waiting {
    TableCall* call = nullptr;
    Instant since;
    Instant next_warning;
  };
  // A worker's clock that has not been reported yet.
  struct UnreportedClock {
    WorkerId worker;
    Clock clock;
    bool at_barrier = false;  // the worker has entered a barrier with this clock
    // For each table: a number from TableService::flushed() that identifies the updates which must
    // be delivered before the clock is reported.
    std::vector<uint64_t> flushed;
  };

  // Tells `services_` which rows a worker has changed, so that they can send its updates. This
  // happens, for example, at the end of a step or at a barrier.
  void flush(FlushCall& call);
  // A node keeps the updates that it has sent until they have reached their rows and the backups of
  // these. If workers must wait because a table has more than 24 MiB of such updates, returns the
  // node to which the largest share of these updates went.
  std::optional<NodeId> backlog() const;
  bool may_complete(const TableCall& call) const;
  std::string reason_for_waiting(const TableCall& call) const;

  Context& context_;
  const std::span<const std::unique_ptr<TableService>> services_;
  ClockTree& clocks_;
  SafePoints& safe_points_;
  std::vector<Waiting> waiting_;
  std::deque<UnreportedClock> unreported_clocks_;
};

}  // namespace hemiola::table
