// Intents: the rows of parameters that the workers of a node have announced they will use, and
// when.
//
// Fetching a row too late makes a worker wait. Fetching it too early moves it to this node while
// other nodes still use it, or makes the node that stores it send updates for a cached copy that
// nobody reads yet. Workers may therefore announce rows as early as they like, and the class
// Intents decides when to act.
//
// Time is measured by the worker's clock, the number of steps that it has completed. An intent is
// *active*, which means that its rows are fetched and kept, from shortly before the worker first
// uses them until it has finished with them. This head start, the *lead*, is an upper bound, with
// 99.99 % confidence, on the number of steps that the worker takes during two network round trips
// (Renz-Wieland et al., CIKM 2023).
#pragma once

#include <map>
#include <vector>

#include "hemiola/core/place.h"
#include "hemiola/core/types.h"

namespace hemiola::table {

struct Intent {
  TableId table;          // the matrix of parameters to which the rows belong
  Clock first;            // the first clock at which the worker will use the rows
  Clock last;             // exclusive: the first clock at which it no longer uses them
  std::vector<Key> keys;  // the ids of the rows
};

// A close upper bound of the 0.9999 quantile of a Poisson variable. The lead is computed from it,
// by treating the number of a worker's steps in a given time as such a variable.
int32_t poisson_quantile(double mean);

// The intents for one table.
class Intents {
 public:
  // `place` says which workers run on this node. An intent becomes active at most `longest_lead`
  // clocks before its first clock.
  explicit Intents(const Place& place, int32_t longest_lead = INT32_MAX);

  void add(WorkerId worker, Intent intent);
  // The worker has reached `clock`. Removes and returns the intents that become active. Those that
  // are already over (`last` is at most `clock`) are dropped.
  std::vector<Intent> activate(WorkerId worker, Clock clock, Instant now);
  // Stores an intent that activate() has returned, so that expire() returns it when it is over.
  void keep(WorkerId worker, Intent intent);
  // Removes and returns the kept intents whose `last` is at most `clock`.
  std::vector<Intent> expire(WorkerId worker, Clock clock);

  // How many clocks before its first clock an intent of this worker becomes active. It is 16, or
  // `longest_lead` if that is less, until a step and a round trip have been timed.
  int32_t lead(WorkerId worker) const;
  // Reports the time from asking for a row to its arrival.
  void record_round_trip(Duration round_trip);

 private:
  using ByClock = std::map<int64_t, std::vector<Intent>>;
  struct Worker {
    Clock clock;
    Instant since;            // when its clock last advanced
    bool has_ticked = false;  // activate() has been called for it before
    double ns_per_tick = 0;   // the estimated duration of one of its steps
    ByClock future;           // by first clock
    ByClock active;           // by last clock
  };

  // Removes and returns the intents up to and including `clock`.
  static std::vector<Intent> take_through(ByClock& intents, int64_t clock);
  size_t local(WorkerId worker) const { return worker.value - first_worker_.value; }

  const WorkerId first_worker_;
  const int32_t longest_lead_;
  std::vector<Worker> workers_;
  double round_trip_ns_ = 0;  // a moving average of the times given to record_round_trip()
};

}  // namespace hemiola::table
