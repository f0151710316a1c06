// An *intent* is a worker's announcement of the rows that it will use, and when.
//
// Fetching a row too late makes a worker wait, and fetching it too early takes it from other nodes
// or causes useless refreshes. So workers announce rows as early as they like, and Intents decides
// when an intent becomes active. Its *lead* is an upper bound, with 99.99 % confidence, on the
// number of steps that the worker takes during two round trips (Renz-Wieland et al., CIKM 2023).
#pragma once

#include <map>
#include <vector>

#include "hemiola/core/place.h"
#include "hemiola/core/types.h"

namespace hemiola::table {

struct Intent {
  TableId table;
  Clock first;
  Clock last;  // exclusive
  std::vector<Key> keys;
};

// A close upper bound of the 0.9999 quantile of a Poisson variable.
int32_t poisson_quantile(double mean);

// The intents for one table.
class Intents {
 public:
  explicit Intents(const Place& place, int32_t longest_lead = INT32_MAX);

  void add(WorkerId worker, Intent intent);
  // Removes and returns the intents that become active at `clock`, and drops those that are over.
  std::vector<Intent> activate(WorkerId worker, Clock clock, Instant now);
  // Stores an intent that activate() has returned, so that expire() returns it when it is over.
  void keep(WorkerId worker, Intent intent);
  // Removes and returns the kept intents whose `last` is at most `clock`.
  std::vector<Intent> expire(WorkerId worker, Clock clock);

  // In clocks, and at most `longest_lead`. The estimate is 16 until a step and a round trip have
  // been timed.
  int32_t lead(WorkerId worker) const;
  // Reports the time from asking for a row to its arrival.
  void record_round_trip(Duration round_trip);

 private:
  using ByClock = std::map<int64_t, std::vector<Intent>>;
  struct Worker {
    Clock clock;
    Instant since;  // when its clock last advanced
    bool has_ticked = false;
    double ns_per_tick = 0;
    ByClock future;  // by first clock
    ByClock active;  // by last clock
  };

  static std::vector<Intent> take_through(ByClock& intents, int64_t clock);
  size_t local(WorkerId worker) const { return worker.value - first_worker_.value; }

  const WorkerId first_worker_;
  const int32_t longest_lead_;
  std::vector<Worker> workers_;
  double round_trip_ns_ = 0;  // a moving average
};

}  // namespace hemiola::table
