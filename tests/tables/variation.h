// A *sweep* is a test that runs a random simulated job for each of many seeds. These are the
// choices by which every sweep varies its jobs, in addition to what the workers do and which faults
// are injected.
//
// They exercise rarely used code of the parameter tables (matrices whose rows are distributed over
// the nodes): evictions from the cache of rows at every step, sparse tables, optimizers, and more
// than 8 nodes, which then exchange their workers' progress (numbers of finished training steps)
// along a tree. The seed determines the choices through a separate random number generator, so a
// failing job can be run again with one choice turned off and everything else unchanged.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/table/table_set.h"

namespace hemiola::oracle {

struct Variation {
  bool tiny_cache = false;  // the smallest cache, which has two rows
  bool sparse = false;      // keys are arbitrary 64-bit numbers, not 0 to n - 1 (numbered_rows.h)
  // The table applies updates with an optimizer instead of just adding them. It is SGD with
  // learning rate 1, so that the tests can still use the values in a row as exact counters of
  // updates.
  bool optimizer = false;
  uint32_t copies = 1;      // the replication factor: how many nodes store each row
  uint32_t many_nodes = 0;  // if not 0, the job has this many nodes with one worker each

  // Makes the table sparse and gives it the optimizer, if these were chosen. Does nothing to a
  // table in which fixed groups of rows move from node to node (the placement `rotate`).
  void apply(TableOptions& table) const;
  // Returns the configuration for these tables, with the chosen cache size and replication factor.
  // `sampling` says how workers draw random keys, such as negative samples.
  TableSetup setup(std::vector<TableOptions> tables, Sampling sampling = {}) const;
  // Describes the choices for the message of a failed test: "tiny cache, sparse, 2 copies".
  std::string describe() const;
};

// The result depends on the name of the test case as well as on the seed, so that test cases that
// use the same seeds try different combinations.
Variation random_variation(uint64_t seed, std::string_view name_of_case);

}  // namespace hemiola::oracle
