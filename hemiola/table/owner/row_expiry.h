// Finds the rows of a parameter table that have expired, which means that they have not been
// updated for GrowthLimits::expire_after training steps. It works on one partition, a group of rows
// that one node stores.
//
// Workers count their steps from 0 again whenever the set of nodes changes, so an update cannot
// record the job's step at which it was made. It only sets the row's *growth column*, an extra
// float at the end of the row (store/row_format.h), to 0. From time to time the workers agree on
// how many steps the job has taken so far (runtime/expiry_schedule.h), and an *expiry check*
// replaces each 0 by that number, which becomes the row's *date*. A date is therefore never earlier
// than the row's last update, and a check that is repeated after a failure changes nothing.
#pragma once

#include <vector>

#include "hemiola/table/options/options.h"
#include "hemiola/table/store/partition.h"

namespace hemiola::table {

struct ExpiryCheck {
  std::vector<uint32_t> expired;  // positions of rows in the partition, in ascending order
  bool has_dated_rows = false;    // the check has given some rows a new date
};

// Dates the rows that were updated since the last check, and lists the rows that have expired.
// `step` is the number of steps that the job has taken so far. `options` are the table's settings,
// which include expire_after.
// REQUIRES: `step` is above 0, and nobody reads or updates the rows during the call.
ExpiryCheck check_expiry(Partition& partition, const TableOptions& options, uint64_t step);

}  // namespace hemiola::table
