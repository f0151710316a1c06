// Handles the table calls of a node's workers, and completes each when the worker may continue.
//
// It reports a worker's clock to the ClockTree only when its updates have been delivered, because a
// node that learns of the clock assumes that it has them.
#pragma once

#include <deque>
#include <span>
#include <string>
#include <vector>

#include "hemiola/table/clock_tree.h"
#include "hemiola/table/safe_points.h"

namespace hemiola::table {

class WorkerCalls {
 public:
  WorkerCalls(Context& context, Services& services, ClockTree& clocks, SafePoints& safe_points)
      : context_(context), services_(services), clocks_(clocks), safe_points_(safe_points) {}

  // The call is pending until complete_calls() completes it.
  void handle(TableCall& call);
  void report_delivered_clocks();
  // Also logs one warning for a call that has waited for 10 s.
  void complete_calls();

 private:
  struct Waiting {
    TableCall* call = nullptr;
    Instant since;
    bool is_logged = false;
  };
  struct UnreportedClock {
    WorkerId worker;
    Clock clock;
    bool at_barrier = false;  // the worker has entered a barrier with this clock
    // By table: the TableService::flushed() that must be delivered first.
    std::vector<uint64_t> flushed;
  };

  void flush(FlushCall& call);
  bool may_complete(TableCall& call) const;
  std::string reason_for_waiting(const TableCall& call) const;

  Context& context_;
  Services& services_;
  ClockTree& clocks_;
  SafePoints& safe_points_;
  std::vector<Waiting> waiting_;
  std::deque<UnreportedClock> unreported_clocks_;
};

}  // namespace hemiola::table
