// Posts one worker's table calls, and measures how long it waits for them. Several calls of a kind
// may be in flight. The call objects are reused, because their long lists are expensive to
// allocate.
#pragma once

#include <deque>
#include <memory>
#include <span>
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
  // Waits for the calls in flight. Updates that the state machine has not taken go into the
  // TableSet, so that they survive a membership change.
  ~CallPoster();

  WorkerId worker() const { return port_.worker(); }

  // These return a call to fill and post(), and may wait for an earlier one. The PushCall has at
  // least `parts` empty parts, and the wait for it is charged to `table`.
  PushCall& next_push(TableId table, size_t parts);
  FlushCall& next_flush();
  IntendCall& next_intend();
  // The request travels with the next call.
  void add_request(std::shared_ptr<RowRequest> request) { requests_.push_back(std::move(request)); }
  bool has_requests() const { return !requests_.empty(); }

  void post(TableCall& call, Clock clock);
  // Posts fetches from different tables as one call, and waits for it.
  void fetch(std::span<FetchCall* const> calls, Clock clock);

  // Adds the waiting time to the field `kind` of the statistics of `table`.
  void wait(TableCall& call, TableId table, Duration TableStats::* kind);
  // Returns when this node's copies contain the updates of this worker's PushCalls.
  void wait_for_pushes();
  void wait_for_flushes();

 private:
  template <class C>
  C& next(std::deque<std::unique_ptr<C>>& calls, size_t max_calls, TableId table);
  void count_sent(FlushCall& call);

  TableSet& tables_;
  WorkerPort& port_;
  std::vector<TableStats>& stats_;
  std::vector<std::shared_ptr<RowRequest>> requests_;
  std::deque<std::unique_ptr<PushCall>> pushes_;
  std::deque<std::unique_ptr<FlushCall>> flushes_;
  std::deque<std::unique_ptr<IntendCall>> intends_;
};

}  // namespace hemiola::table
