// Decides when the rows of tables with TableShape::expire_after are checked for expiry.
//
// Removing a row moves others in memory, and must reach the backups and the caches. That is simple
// while nobody trains, so it is done only in collective operations. There the workers also agree on
// the job's count of steps: each has counted its own since the last operation, and all take the
// largest number. A table is checked when that count has passed a multiple of a quarter of
// `expire_after`, because a check visits every row and renews the table's backups.
//
// The count may fall behind, as in a run that resumes in the middle of an epoch, but it never
// advances without a step. So rows may expire late, but not early (table/owner/row_expiry.h).
#pragma once

#include <cstdint>

#include "hemiola/runtime/declarations.h"
#include "hemiola/runtime/generation.h"

namespace hemiola::runtime {

// Thread safety: belongs to the thread that runs one worker's program.
class ExpirySchedule {
 public:
  explicit ExpirySchedule(const Declarations& declared) : declared_(declared) {}

  void count_step() { ++progress.steps; }
  // All workers call it together. It sends no message if no table expires rows.
  // REQUIRES: they have passed a barrier, and have not used a table since.
  void remove_expired_rows(WorkerGeneration& generation);

  // It is part of the program's state.
  struct Progress {
    uint64_t steps = 0;
    uint64_t steps_at_last_check = 0;
  } progress;

 private:
  void agree_on_progress(WorkerGeneration& generation);

  const Declarations& declared_;
};

}  // namespace hemiola::runtime
