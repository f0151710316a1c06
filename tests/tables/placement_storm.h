// A "storm" is a randomised workload on one table. Workers update rows through every kind of call,
// announce correct and incorrect intents, and check in every read the invariants that must hold
// under any placement.
//
// Source: four stress ideas in the tests of Renz-Wieland et al., "Good Intentions". (a) Values are
// right while rows move. (b) Values that only grow are never seen to shrink. (c) Taking everything
// back leads to the initial values. (d) Many workers on one row reach the exact total.
//
// A row is [first, shared, a cell for each worker]. Each time a worker adds 1 to its own cell and
// to the shared one. Floats hold all these numbers exactly.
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
  double burst_chance = 0;  // probability that `early` empty clocks follow a clock
  bool for_good = false;    // some intents never end
  bool late_writes = true;  // some rows are changed some time after they were requested
  Duration work = microseconds(200);
  Duration calm = milliseconds(40);  // workers sleep for this long several times before the end
  bool sleeps = false;               // workers sleep instead of computing
  TableOptions table;                // make_setup() fills in its shape
  oracle::Variation variation;

  uint32_t workers() const { return nodes * workers_per_node; }
  uint32_t cells() const { return 2 + workers(); }

  // The tested table, and one with fixed placement that has what each worker has added.
  TableSetup make_setup() const;
};

// Notes about all workers. `added`: by key and cell, what workers have added, counted just before.
// Only the simulator can know it; empty with real processes.
struct Ledger {
  std::vector<float> added;
  uint64_t reads = 0;  // rows checked
  uint64_t intents = 0;
  uint64_t kept = 0;  // rows that were local when their intent began
  uint64_t due = 0;   // intended rows of which `kept` were local
};

// One worker's whole run. Throws Violation at the first impossible read.
void work(WorkerPort& port, TableSet& tables, const Storm& storm, Ledger& ledger);

}  // namespace hemiola::storm
