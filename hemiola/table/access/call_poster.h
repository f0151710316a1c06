// Posts one worker's calls to the tables' state machine, and counts the time that it waits.
//
// A worker need not wait for most calls, so a few of each kind may be in flight. They are reused,
// because their lists are long.
#pragma once

#include <deque>
#include <memory>
#include <vector>

#include "hemiola/core/stats.h"
#include "hemiola/core/worker_port.h"
#include "hemiola/table/calls.h"
#include "hemiola/table/table_set.h"

namespace hemiola::table {

class CallPoster {
 public:
  // `stats` has an element for each table.
  CallPoster(TableSet& tables, WorkerPort& port, std::vector<TableStats>& stats);
  // Waits for the calls in flight, and leaves what they have not delivered in the TableSet.
  ~CallPoster();

  WorkerId worker() const { return port_.worker(); }

  // These return a call to fill and post(). They may wait for an earlier one.
  PushCall& next_push(TableId table);
  FlushCall& next_flush();
  IntendCall& next_intend();
  void post(TableCall& call, Clock clock);

  // The time counts as `kind` in the statistics of this table.
  void wait(TableCall& call, TableId table, Duration TableStats::*kind);
  // Returns when the cached copies contain this worker's pushes.
  void wait_for_pushes();
  void wait_for_flushes();

 private:
  template <class C>
  C& next(std::deque<std::unique_ptr<C>>& calls, size_t most, TableId table);
  void count_sent(FlushCall& call);

  TableSet& tables_;
  WorkerPort& port_;
  std::vector<TableStats>& stats_;
  std::deque<std::unique_ptr<PushCall>> pushes_;
  std::deque<std::unique_ptr<FlushCall>> flushes_;
  std::deque<std::unique_ptr<IntendCall>> intends_;
};

}  // namespace hemiola::table
