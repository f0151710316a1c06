// Intents: the rows that the workers of a node have announced they will use, and when.
//
// Fetching a row too late makes a worker wait, and fetching it too early takes it from other nodes
// or keeps a copy fresh for nothing. Workers may therefore announce rows as early as they like, and
// this class decides when to act. An intent is active from shortly before its first clock until its
// last. The lead is the number of clocks that the worker passes in two round trips, with 99.99 %
// confidence (Renz-Wieland et al., CIKM 2023).
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "hemiola/core/memory/arena.h"
#include "hemiola/table/rows/table_set.h"

namespace hemiola {

struct Intent {
  TableId table;
  Clock first;
  Clock last;  // the first clock at which it is over
  std::vector<Key> keys;
};

// A close upper bound of the 0.9999 quantile of a Poisson variable.
int32_t poisson_quantile(double mean);

class Intents {
 public:
  explicit Intents(const TableSet& tables);

  void add(WorkerId worker, Intent intent);

  // The worker has reached `clock`. Returns the intents that begin to count, and those that are
  // over. A key is wanted() while more of its intents have begun than ended.
  struct Change {
    std::vector<Intent> begun;
    std::vector<Intent> over;
  };
  Change advance(WorkerId worker, Clock clock, Instant now);

  // Wants the key until told otherwise.
  void stand(TableId table, Key key, bool wanted);

  bool wanted(TableId table, Key key) const { return counts_[table.value][key.value] != 0; }

  // How many clocks before its first clock an intent of this worker begins to count.
  int32_t ahead(WorkerId worker) const;
  // Reports the time from asking for a row to its arrival.
  void took(Duration round_trip);

 private:
  struct Worker {
    Clock clock;
    Instant since;
    bool ticked = false;
    double ns_per_tick = 0;
    std::map<int32_t, std::vector<Intent>> future;  // by first clock
    std::map<int32_t, std::vector<Intent>> active;  // by last clock
  };

  void begin(Worker& worker, Intent intent, Change& change);

  Place place_;
  std::vector<Worker> workers_;
  std::vector<Arena<uint32_t>> counts_;  // by table and key
  double round_trip_ns_ = 0;
};

}  // namespace hemiola
