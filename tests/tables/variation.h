// The choices by which every sweep reaches rarely used code of the tables. They have their own
// random number generator, so a failing job can be rerun with one choice turned off and everything
// else unchanged.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/table/table_set.h"

namespace hemiola::oracle {

struct Variation {
  bool tiny_cache = false;  // the smallest cache, which has two rows
  bool sparse = false;      // see numbered_rows.h
  // SGD with learning rate 1, so that the values are still exact counters of updates.
  bool optimizer = false;
  uint32_t copies = 1;      // the replication factor: how many nodes store each row
  uint32_t many_nodes = 0;  // if not 0, the job has this many nodes with one worker each

  // Applies `sparse` and `optimizer`, except to a rotated table.
  void apply(TableOptions& table) const;
  TableSetup setup(std::vector<TableOptions> tables, Sampling sampling = {}) const;
  // Describes the choices for the message of a failed test: "tiny cache, sparse, 2 copies".
  std::string describe() const;
};

// The result depends on the name of the test case as well as on the seed, so that test cases that
// use the same seeds try different combinations.
Variation random_variation(uint64_t seed, std::string_view name_of_case);

}  // namespace hemiola::oracle
