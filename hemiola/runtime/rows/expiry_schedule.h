// Decides when tables are checked for expired rows. Removing a row moves others, so it happens only
// while the workers synchronise. A check visits every row, so it waits until the job's count of
// steps has passed the next multiple of `expire_after` / 4. That count is the largest of the
// workers', and never advances without a step, so rows may expire late but not early.
#pragma once

#include <cstdint>

#include "hemiola/runtime/position/variables.h"
#include "hemiola/runtime/worker/generation.h"

namespace hemiola::runtime {

class ExpirySchedule {
 public:
  ExpirySchedule(const Declarations& declared, Variables& variables) : declared_(declared) {
    variables.add_counters("expiry", progress_);
  }

  void count_step() { ++progress_.steps; }
  // Collective. REQUIRES: the workers have passed a barrier, and have not used a table since.
  void remove_expired_rows(WorkerGeneration& generation);

 private:
  void agree_on_progress(WorkerGeneration& generation);

  const Declarations& declared_;
  struct {
    uint64_t steps = 0, steps_at_last_check = 0;
  } progress_;
};

}  // namespace hemiola::runtime
