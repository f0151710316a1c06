// Which run a job is: where it writes, and from which checkpoint it resumes. One process decides it
// for all nodes. Those that a launcher such as srun has started hear of it when they join, so they
// need neither a common folder nor the same view of it.
#pragma once

#include <optional>
#include <string>

#include "hemiola/config/flags.h"
#include "hemiola/report/progress.h"
#include "hemiola/storage/run_folder.h"
#include "job/job.h"

namespace hemiola {

// For `resume`: as the empty text if there is a checkpoint, else the run begins. So one command
// serves for the first start and for each retry.
inline constexpr const char* kResumeIfAny = "auto";

// Begins a run in flags.out, or if that is empty under the next number in runs/NAME.
//
// With `resume` the run that it names goes on in its own folder; an empty text means the newest run
// of this job that has a checkpoint. From a checkpoint that is named itself, or if flags.out is
// another folder, a new run begins. Writes what it has decided into `flags`. Throws Error.
RunFolder begin_run(const Job& job, const std::optional<std::string>& resume, Flags& flags,
                    Progress& progress);

// What one node tells another about the run. False: the text cannot be read.
std::string run_text(const Flags& flags);
bool read_run(const std::string& text, Flags& flags);

// This node enters a job whose first node has told `text`, as View::run. False: it knew the run.
// Throws Error with the reason if the run cannot begin.
bool join_run(const Job& job, const std::string& text, Flags& flags);

}  // namespace hemiola
