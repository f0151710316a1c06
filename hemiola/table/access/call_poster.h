// Posts one worker's *calls*, its requests to the parameter server (calls.h), and measures how long
// the worker waits for them. To post a call is to pass it to the node's event loop, where a state
// machine serves it. The calls concern *tables*, which are matrices of parameters whose rows are
// distributed over the nodes.
//
// A worker need not wait for most calls, so up to 2, 4 or 8 of them, depending on their kind, may
// be in flight. The call objects are reused, because they hold long lists that would be expensive
// to allocate.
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
  // `tables` is the node's state of all tables, and `port` is the worker's interface to the event
  // loop. `stats` has an element for each table.
  CallPoster(TableSet& tables, WorkerPort& port, std::vector<TableStats>& stats);
  // Waits for the calls in flight, and stores any updates that the state machine has not taken from
  // them in the TableSet, which outlives a change of the membership (the set of nodes).
  ~CallPoster();

  WorkerId worker() const { return port_.worker(); }

  // These return a call to fill and post(). They may wait for an earlier one. A PushCall carries
  // updates, a FlushCall reports the rows that the worker has used through pointers, for example at
  // the end of a step, and an IntendCall announces rows that will be used soon. The PushCall has at
  // least `parts` empty parts, each for the updates of one table. The time that next_push() waits
  // is added to the statistics of `table`.
  PushCall& next_push(TableId table, size_t parts);
  FlushCall& next_flush();
  IntendCall& next_intend();
  // `clock` is the worker's clock: the number of steps that it has completed.
  void post(TableCall& call, Clock clock);
  // Posts fetches (requests for rows) from different tables as one call, and waits for it.
  void fetch(std::span<FetchCall* const> calls, Clock clock);

  // Waits for the call, and adds the time for which the worker was blocked to the field `kind` of
  // the statistics of `table`.
  void wait(TableCall& call, TableId table, Duration TableStats::*kind);
  // Returns when this node's cached copies of other nodes' rows contain the updates of this
  // worker's PushCalls.
  void wait_for_pushes();
  // Returns when all FlushCalls in flight are done.
  void wait_for_flushes();

 private:
  // Returns a free call object from `calls`. It waits if `max_calls` of them are in flight, and
  // adds the time that this takes to the statistics of `table`.
  template <class C>
  C& next(std::deque<std::unique_ptr<C>>& calls, size_t max_calls, TableId table);
  // Records in the statistics how many rows and bytes a completed flush has sent.
  void count_sent(FlushCall& call);

  TableSet& tables_;
  WorkerPort& port_;
  std::vector<TableStats>& stats_;
  std::deque<std::unique_ptr<PushCall>> pushes_;
  std::deque<std::unique_ptr<FlushCall>> flushes_;
  std::deque<std::unique_ptr<IntendCall>> intends_;
};

}  // namespace hemiola::table
