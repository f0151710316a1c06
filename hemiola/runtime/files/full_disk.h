// How a job goes on writing when a disk is full or hangs. All but DiskWait are collective.
#pragma once

#include <functional>
#include <optional>

#include "hemiola/core/error_of.h"
#include "hemiola/runtime/worker/generation.h"

namespace hemiola::runtime {

// Paces the attempts to write to a full disk, for at most `patience` from the first pause.
class DiskWait {
 public:
  explicit DiskWait(Duration patience) : patience_(patience) {}

  bool has_begun() const { return until_.has_value(); }
  // A job that was asked to stop does not wait.
  bool is_over(WorkerGeneration& generation) const;
  void pause(WorkerGeneration& generation, std::string_view why);

 private:
  const Duration patience_;
  std::optional<Instant> until_;
  Duration next_pause_ = seconds(1);
};

// If this node's disk is full and the job has others, names its machine and the remedy.
Error with_machine(const WorkerGeneration& generation, const Error& error);
// Returns whether the checkpoint that was being written has found a disk full.
bool wait_for_checkpoint(WorkerGeneration& generation);
// Waits while a node's disk hangs. That node soon leaves if another machine can write instead.
void wait_for_hung_disks(WorkerGeneration& generation);
// Releases the reserved space or deletes a spare checkpoint, if there is any.
bool make_room_on_disk(WorkerGeneration& generation);
// Repeats `attempt` until it succeeds in all workers. When it gives up, it throws the worker's own
// error, or returns false if only others had one.
bool retry_on_all_workers(WorkerGeneration& generation, Duration patience,
                          const std::function<std::optional<Error>()>& attempt);

}  // namespace hemiola::runtime
