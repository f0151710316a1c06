// A "storm" is a randomised workload on one parameter table. Workers update rows through every kind
// of call, and announce correct and incorrect *intents* (hints that they will use a row soon). In
// every read they check the invariants that must hold under any *placement*, the policy for which
// nodes hold a row. A *clock* is one step of a worker.
//
// Source: four stress ideas in the tests of Renz-Wieland et al., "Good Intentions". (a) Values are
// right while rows move. (b) Values that only grow are never seen to shrink. (c) Taking everything
// back leads to the initial values. (d) Many workers on one row reach the exact total.
//
// A row has a cell that nobody changes, a shared cell, and a cell for each worker. In each update a
// worker adds 1 to its own cell and to the shared one. Floats hold all these numbers exactly.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/table/client.h"
#include "tests/tables/visibility_oracle.h"

namespace hemiola::storm {

using oracle::Violation;

struct Storm {
  uint64_t seed = 1;
  uint32_t nodes = 2;
  uint32_t workers_per_node = 1;
  uint32_t rows = 8;
  uint32_t hot = 2;  // half of all keys are among the first `hot` ones
  uint32_t rounds = 1;
  uint32_t clocks = 6;  // in each half of a round; the first half adds, the second takes back
  uint32_t calls = 6;   // of each worker per clock
  uint32_t keys_per_call = 3;
  std::string sampling;     // rule by which workers also sample; empty: they do not
  double intents = 0.6;     // probability that a worker announces a use
  int32_t early = 0;        // some intents begin up to this many clocks later
  double burst_chance = 0;  // probability that `early` clocks without calls follow a clock
  bool for_good = false;    // some intents never end
  bool late_writes = true;  // some rows are changed some time after they were requested
  Duration work = microseconds(200);  // a worker computes for a random time up to this
  Duration calm = milliseconds(40);   // workers sleep for this long several times before the end
  bool sleeps = false;                // workers sleep instead of computing
  TableOptions table;                 // make_setup() fills in its shape
  oracle::Variation variation;        // further choices, such as a tiny cache

  uint32_t workers() const { return nodes * workers_per_node; }
  uint32_t cells() const { return 2 + workers(); }

  // The tested table, and one with fixed placement that has what each worker has added.
  TableSetup make_setup() const;
};

// Counters that all workers share. `added` holds what workers have added, by key and cell, and is
// updated just before the row is. Only the simulator can keep it, so it is empty with real
// processes.
struct Ledger {
  std::vector<float> added;
  uint64_t reads = 0;  // rows checked
  uint64_t intents = 0;
  uint64_t kept = 0;  // rows that were local when their intent began
  uint64_t due = 0;   // rows whose intent was announced ahead; `kept` is a part of these
};

// One worker's whole run. Throws Violation at the first impossible read.
void work(WorkerPort& port, TableSet& tables, const Storm& storm, Ledger& ledger);

}  // namespace hemiola::storm
