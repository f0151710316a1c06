// Finds the rows of a partition that have had no update for GrowthLimits::expire_after steps.
//
// Clocks restart in each generation, so an update cannot record the job's step. It only sets the
// row's growth column to 0, and the next check replaces that by the agreed step count, the row's
// *date*. A date is therefore never earlier than the last update, and a check that is repeated
// after a failure changes nothing.
#pragma once

#include <vector>

#include "hemiola/table/options/options.h"
#include "hemiola/table/store/partition.h"

namespace hemiola::table {

struct ExpiryCheck {
  std::vector<uint32_t> expired;  // positions of rows in the partition, in ascending order
  bool has_dated_rows = false;    // the check has given some rows a new date
};

// REQUIRES: `step` is above 0, and nobody reads or updates the rows during the call.
ExpiryCheck check_expiry(Partition& partition, const TableOptions& options, uint64_t step);

}  // namespace hemiola::table
