// Decides when the model's parameter tables are checked for expired rows. A row expires when it has
// not been updated for the number of steps that its table sets in TableShape::expire_after.
//
// Removing a row moves other rows in memory, and the row must also be removed from the backups
// (duplicates kept against failures) and caches on other nodes. That is simple while nobody trains,
// so it is done only in collective operations, which are calls that all workers make together, such
// as a barrier. There the workers also agree on the job's count of steps: each has added its own
// steps to the count that they last agreed on, and all take the largest result. A check visits
// every row and may have to send all rows to their backups again, so a table is checked only when
// that count has passed the next multiple of `expire_after` / 4.
//
// The count may fall behind the steps really taken, as in a run that resumes in the middle of an
// epoch, but it never advances without a step. So rows may expire late, but not early
// (table/owner/row_expiry.h).
#pragma once

#include <cstdint>

#include "hemiola/runtime/worker/declarations.h"
#include "hemiola/runtime/worker/generation.h"

namespace hemiola::runtime {

// Thread safety: belongs to the thread that runs one worker's training code.
class ExpirySchedule {
 public:
  // `declared` lists the tables that the training code has declared.
  explicit ExpirySchedule(const Declarations& declared) : declared_(declared) {}

  void count_step() { ++progress.steps; }
  // Removes the expired rows of the tables that are due for a check. All workers call it together.
  // `generation` is the object through which this worker communicates with the job's current nodes.
  // No message is sent if no table expires rows. REQUIRES: the workers have passed a barrier, and
  // have not used a table since.
  void remove_expired_rows(WorkerGeneration& generation);

  // These counts are part of every checkpoint, like the variables that the training code asks to
  // have checkpointed.
  struct Progress {
    uint64_t steps = 0;                // the job's count of steps, as far as this worker knows it
    uint64_t steps_at_last_check = 0;  // the value of `steps` when a table was last checked
  } progress;

 private:
  void agree_on_progress(WorkerGeneration& generation);

  const Declarations& declared_;
};

}  // namespace hemiola::runtime
