// Checks that every read of a table sees the updates that its scheme promises, following the
// definition of SSP in Ho et al. 2013.
//
// Each row has a cell (one float) for each worker and clock, to which that worker's updates at that
// clock add 1. The Plan determines the final count of every cell.
#pragma once

#include <cstdint>
#include <stdexcept>
#include <string>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/table/client.h"
#include "tests/tables/variation.h"

namespace hemiola::oracle {

// The workload of one test.
struct Plan {
  uint64_t seed = 1;
  uint32_t nodes = 2;
  uint32_t workers_per_node = 1;
  uint32_t rows = 8;    // in each table
  uint32_t phases = 2;  // separated by barriers
  uint32_t ticks = 4;   // per phase
  uint32_t pushes = 6;  // the most updates that a worker makes to a table in one clock
  uint32_t reads = 3;   // how often a worker reads a table in one clock
  uint32_t rows_per_read = 4;
  Duration work = microseconds(200);  // the longest random pause between two reads or updates
  double stall_chance = 0;            // probability that a pause is longer by `stall`
  Duration stall = milliseconds(40);
  bool sleeps = false;  // workers sleep in the pauses instead of computing
  // The probability that a worker announces an intent, truthfully or not.
  double intents = 0;
  // make_setup() fills in the numbers of rows and columns.
  std::vector<TableOptions> tables;
  Variation variation;

  // A phase has ticks + 1 steps, because its last step ends with the barrier instead of a tick. In
  // the methods below, `clock` counts the steps from the start of the first phase.
  uint32_t clocks_in_phase() const { return ticks + 1; }
  uint32_t clocks() const { return phases * clocks_in_phase(); }
  uint32_t workers() const { return nodes * workers_per_node; }
  uint32_t cells() const { return workers() * clocks(); }
  uint32_t cell(WorkerId worker, uint32_t clock) const { return worker.value * clocks() + clock; }

  // The numbers of the rows to which a worker adds at a clock, in order. They may repeat.
  std::vector<Key> pushed(uint32_t table, WorkerId worker, uint32_t clock) const;

  TableSetup make_setup() const;
};

// The final counts, by table, row and cell.
class Expected {
 public:
  explicit Expected(const Plan& plan);
  const float* row(uint32_t table, Key key) const {
    return &counts_[(table * rows_ + key.value) * cells_];
  }

 private:
  uint32_t rows_;
  uint32_t cells_;
  std::vector<float> counts_;
};

// In the simulator all workers share one ledger. With real processes `clocks` is empty, and the
// checks that need it are left out.
struct Ledger {
  std::vector<Clock> clocks;  // by worker: its latest clock
  uint64_t reads = 0;         // rows checked
  // The largest number of inexact cells in a row that was read under a staleness bound. Another
  // worker's cell is inexact if it is of an earlier clock than the reader's and is below its final
  // count, or if it is of the same or a later clock and is not zero.
  uint64_t max_inexact_cells = 0;
  // By worker: a hash of all that it has read. Filled only if the test has resized it.
  std::vector<uint64_t> hashes;
  // The staleness that the tables have measured for the workers' reads.
  uint64_t staleness_sum = 0;
  uint64_t staleness_count = 0;
};

struct Violation : std::runtime_error {
  using std::runtime_error::runtime_error;
};
// Runs one worker's part. Throws Violation at the first read that breaks the scheme's promise.
void work(WorkerPort& port, TableSet& tables, const Plan& plan, const Expected& expected,
          Ledger& ledger);

}  // namespace hemiola::oracle
