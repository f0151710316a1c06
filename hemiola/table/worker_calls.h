// Handles the calls (requests) of a node's workers to the parameter tables (calls.h), and completes
// each when the worker may continue.
//
// It also tells the ClockTree, which finds the job's slowest worker, how far the workers are. A
// worker's clock, the number of steps that it has completed, is reported only when the tables have
// delivered the updates of these steps, because other nodes conclude from the clock that they have
// these updates.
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
  // `context` holds what the parts of the tables' protocol share, and `services` run that protocol,
  // one for each table. `safe_points` tracks when a worker's updates have reached the backups.
  WorkerCalls(Context& context, std::span<const std::unique_ptr<TableService>> services,
              ClockTree& clocks, SafePoints& safe_points)
      : context_(context), services_(services), clocks_(clocks), safe_points_(safe_points) {}

  void take(TableCall& call);
  // Reports to the ClockTree the clocks whose updates have been delivered by now.
  void count_delivered_clocks();
  // Completes the calls that need not wait any longer, and warns of long waits.
  void complete_calls();

 private:
  struct Waiting {
    TableCall* call = nullptr;
    Instant since;
    Instant next_warning;
  };
  // A worker's clock that has not been reported yet.
  struct UncountedClock {
    WorkerId worker;
    Clock clock;
    bool at_barrier = false;
    std::vector<uint64_t> flushed;  // by table: stands for the updates that must be delivered first
  };

  void flush(FlushCall& call);
  // A node that lags so far behind in confirming this node's updates that workers must wait.
  std::optional<NodeId> backlog() const;
  bool may_complete(const TableCall& call) const;
  std::string reason_for_waiting(const TableCall& call) const;

  Context& context_;
  const std::span<const std::unique_ptr<TableService>> services_;
  ClockTree& clocks_;
  SafePoints& safe_points_;
  std::vector<Waiting> waiting_;
  std::deque<UncountedClock> uncounted_;
};

}  // namespace hemiola::table
