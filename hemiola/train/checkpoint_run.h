// A run's checkpoints: the one it resumes from, and those it writes.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "hemiola/config/flags.h"
#include "hemiola/report/progress.h"
#include "hemiola/storage/checkpoint.h"
#include "hemiola/storage/checkpoint_rows.h"
#include "hemiola/train/checkpoint_restore.h"
#include "job/job.h"

namespace hemiola {

// What is saved about the job. Names belong to `loaded`.
JobData data_of(const LoadedTask& loaded);
// With all settings but those of [cluster], which say only where it was trained.
Manifest manifest_for(const Job& job, const LoadedTask& loaded);

// `checkpoints` in the run's folder, or a folder of the run's own in checkpoint.dir.
std::string checkpoint_folder(const Job& job, const Flags& flags);
// In the second case `checkpoints` in the run's folder becomes a link.
void link_checkpoints(const Job& job, const Flags& flags);

// Finds the newest whole checkpoint in `from`, or if that is empty in this run's folder. Tells
// people which one, and why newer ones are not used. Throws Error if there is none, or if it
// belongs to another job.
ResumeFlags checkpoint_to_resume(const Job& job, const Flags& flags, const std::string& from,
                                 Progress& progress);

struct Resumed {
  CheckpointReader checkpoint;
  ResumePlan plan;
  std::string text;  // for people: what has changed in the data, and what follows; may be empty
  bool cut_anew = false;  // the blocks that are done of an unfinished epoch are others now
};
// nullptr: the run does not resume. Throws Error if the checkpoint does not fit the data.
std::unique_ptr<const Resumed> resumed_from(const Job& job, const Flags& flags,
                                            const LoadedTask& loaded);

Learnt learnt_before(const Job& job, const Flags& flags);

// The training data are cut for this many workers.
uint32_t planned_workers(const Job& job, const Flags& flags);

// nullptr: the job writes no checkpoints.
std::unique_ptr<Checkpoints> checkpoints_for(const Job& job, const Flags& flags,
                                             const LoadedTask& loaded, const Resumed* resumed,
                                             Progress& progress, const FileStore& store = disk());

// Reads rows that all nodes have lost from the run's checkpoints, or from the one it has resumed
// from. There may be neither.
std::unique_ptr<RowSource> lost_rows(const Job& job, const Flags& flags, const LoadedTask& loaded,
                                     const Checkpoints* checkpoints, Progress& progress);

}  // namespace hemiola
