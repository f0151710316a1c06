// A "storm" is a random workload on one table, with some deliberately wrong intents. Every read
// checks the invariants of the stress tests of Renz-Wieland et al., "Good Intentions":
//
//   (a) A read contains the worker's own updates, and no more than has been added.
//   (b) While workers only add, no value is seen to shrink.
//   (c) Subtracting everything that was added restores the initial values.
//   (d) When many workers update one row, no update is lost or applied twice.
//
// A row has a cell (one float) that nobody changes, a shared cell, and a cell for each worker. An
// update adds 1 to the worker's cell and to the shared one, so all values are exact integers.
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
  uint32_t hot = 2;  // half of all random keys are drawn from the first `hot` rows
  // In the first half of a round the workers add to rows, and in the second they subtract it all.
  uint32_t rounds = 1;
  uint32_t clocks = 6;         // in each half of a round
  uint32_t calls = 6;          // table accesses of each worker per clock
  uint32_t keys_per_call = 3;  // at most
  // If it is not empty, workers also use keys that are drawn under this sampling rule.
  std::string sampling;
  double intents = 0.6;          // probability that a worker announces an intent before a call
  int32_t max_clocks_ahead = 0;  // some intents are announced up to this many clocks ahead
  // The probability that a clock is followed by `max_clocks_ahead` clocks without calls.
  double burst_chance = 0;
  bool endless_intents = false;  // some intents never end
  // Some writes through pointers are made only at the end of the step.
  bool late_writes = true;
  // Before each call, a worker computes for a random time up to this.
  Duration work = microseconds(200);
  // At the end, workers sleep for this long six times, so that all messages arrive.
  Duration drain_time = milliseconds(40);
  bool sleeps = false;  // workers sleep instead of computing
  TableOptions table;   // the tested table's settings; make_setup() fills in `spec`
  oracle::Variation variation;

  uint32_t workers() const { return nodes * workers_per_node; }
  uint32_t cells() const { return 2 + workers(); }

  // Declares two tables: the tested one, and one whose rows never move, in which each worker
  // publishes how much it has added to each row of the first.
  TableSetup make_setup() const;
};

// Shared by all workers. `added`, by key and cell, is updated just before the row is. It is empty
// with real processes.
struct Ledger {
  std::vector<float> added;
  uint64_t reads = 0;    // rows checked
  uint64_t intents = 0;  // intents announced
  // Rows whose intent was announced before the first clock of its range, and how many of them were
  // on the worker's node when that range began.
  uint64_t intended_rows = 0;
  uint64_t intended_rows_present = 0;
};

// Runs one worker's workload. Throws Violation at the first read that breaks an invariant.
void work(WorkerPort& port, TableSet& tables, const Storm& storm, Ledger& ledger);

}  // namespace hemiola::storm
