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

// A worker that sleeps counts as holding up the job, unlike one in a sum. So all first wait for
// their own disks, and a disk that hangs is blamed on its node alone.
void wait_on_each_node(WorkerGeneration& generation, const std::function<bool()>& must_wait) {
  const MeteredWorker::Scope saving(generation.meter, record::Activity::saving);
  const Instant start = generation.port.now();
  while (generation.is_first_of_node() && must_wait()) {
    const Duration share{(generation.port.now() - start).ns / 8};
    const Duration pause = std::clamp(share, microseconds(200), milliseconds(50));
    const Instant due = generation.port.now() + pause;
    generation.port.sleep(pause);
    // The generation has ended, which a call throws. Any other call would count as progress.
    if (generation.port.now() < due) generation.current_log();
  }
  generation.sum({});
}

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

Error with_machine(const WorkerGeneration& generation, const Error& error) {
  if (error.code() != ErrorCode::disk_full || generation.node.members.size() == 1) return error;
  return Error(fmt::format("{}; free some space on {}, or continue without that machine",
                           error.what(), generation.node.self().machine_name()),
               error.code());
}

bool wait_for_checkpoint(WorkerGeneration& generation) {
  const MeteredWorker::Scope saving(generation.meter, record::Activity::saving);
  const Checkpoints* checkpoints = generation.node.checkpoints;
  if (!checkpoints) return false;
  using Stage = Checkpoints::Stage;
  for (const Stage stage : {Stage::writing_parts, Stage::completing, Stage::awaiting_collector})
    wait_on_each_node(generation, [&] { return checkpoints->stage() <= stage; });
  return generation.any(generation.is_leader() && checkpoints->state().has_found_disk_full);
}

void wait_for_hung_disks(WorkerGeneration& generation) {
  wait_on_each_node(generation, [&] { return generation.node.has_hung_disk->load(); });
}

bool make_room_on_disk(WorkerGeneration& generation) {
  wait_for_checkpoint(generation);
  const Checkpoints* checkpoints = generation.node.checkpoints;
  // Deleting the remnant of a failed checkpoint is no reason to try again, because each attempt may
  // leave the next.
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

}  // namespace hemiola::runtime
