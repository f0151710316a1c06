#include "hemiola/runtime/files/full_disk.h"

#include <fmt/format.h>

#include <algorithm>

#include "hemiola/cluster/log_text.h"
#include "hemiola/runtime/files/run_report.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"

namespace hemiola::runtime {
namespace {

// Each attempt may write a whole model, but a request to stop is noticed only between pauses.
constexpr Duration kLongestDiskPause = seconds(5);

}  // namespace

bool DiskWait::is_over(WorkerGeneration& generation) const {
  return generation.stopping() || (until_ && generation.port.now() >= *until_);
}

void DiskWait::pause(WorkerGeneration& generation, std::string_view why) {
  if (!until_) {
    until_ = generation.port.now() + patience_;
    generation.warn(fmt::format("{}; waiting up to {} for disk space (cluster.patience_s)", why,
                                text_of(patience_)));
    if (RunReport* report = generation.report()) {
      report->events().emit(WaitingForDiskSpace{patience_.seconds()});
    }
  }
  generation.port.sleep(next_pause_);
  next_pause_ = std::min(next_pause_ + seconds(1), kLongestDiskPause);
}

bool wait_for_checkpoint(WorkerGeneration& generation) {
  const MeteredWorker::Scope saving(generation.meter, record::Activity::saving);
  Checkpoints* checkpoints = generation.node.checkpoints;
  return checkpoints && checkpoints->wait_until_written(generation.place(), generation.port,
                                                        generation.sum_function());
}

bool make_room_on_disk(WorkerGeneration& generation) {
  wait_for_checkpoint(generation);
  const Checkpoints* checkpoints = generation.node.checkpoints;
  // Another node's part may arrive after a checkpoint has failed. Deleting such a remnant is no
  // reason to try again, because each attempt would leave the next.
  if (checkpoints && generation.is_leader()) {
    for (const CheckpointPlace& place : checkpoints_in(checkpoints->folder())) {
      if (!has_manifest(place.path)) remove_checkpoint(place.path, disk());
    }
  }
  RunReport* report = generation.report();
  if (generation.any(report && report->release_reserved_space())) return true;
  if (!checkpoints) return false;
  const std::string removed =
      generation.is_leader() ? remove_spare_checkpoint(checkpoints->folder()) : "";
  if (!removed.empty())
    generation.warn("the disk is full, so " + removed + " was deleted to free space");
  return generation.any(!removed.empty());
}

// Other failures than a full disk are retried once, because a node that was wrongly removed from
// the job may have interfered.
bool retry_on_all_workers(WorkerGeneration& generation, Duration patience,
                          const std::function<std::optional<Error>()>& attempt) {
  DiskWait wait(patience);
  for (bool is_retry = false;; is_retry = true) {
    const std::optional<Error> error = attempt();
    if (!generation.any(error.has_value())) return true;
    const bool full = generation.any(error && error->code() == ErrorCode::disk_full);
    if (full ? !wait.has_begun() && make_room_on_disk(generation) : !is_retry) continue;
    if (!full || generation.any(wait.is_over(generation))) {
      if (error) throw *error;
      return false;
    }
    wait.pause(generation,
               error ? error->what() : "another node cannot write because a disk is full");
  }
}

std::optional<Error> error_of(const std::function<void()>& attempt) {
  try {
    attempt();
  } catch (const Error& error) {
    return error;
  }
  return std::nullopt;
}

}  // namespace hemiola::runtime
