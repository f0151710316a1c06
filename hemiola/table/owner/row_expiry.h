// Finds the rows of a partition that have not been updated for GrowthLimits::expire_after steps.
//
// Workers' clocks start anew after every change of the membership, so an update cannot record its
// time. It only sets the row's growth column (store/row_format.h) to 0. From time to time the job
// agrees on its number of steps (runtime/expiry_schedule.h), and an *expiry check* replaces each 0
// by that number. The column is therefore never earlier than the row's last update, and a check
// that is repeated after a failure changes nothing.
#pragma once

#include <vector>

#include "hemiola/table/options/options.h"
#include "hemiola/table/store/partition.h"

namespace hemiola::table {

struct ExpiryCheck {
  std::vector<uint32_t> expired;  // slots, in ascending order
  bool has_dated_rows = false;    // some growth columns have changed
};

// Dates the rows that were updated since the last check, and lists those that have expired.
// REQUIRES: `step` is above 0, and nobody uses the rows.
ExpiryCheck check_expiry(Partition& partition, const TableOptions& options, uint64_t step);

}  // namespace hemiola::table
