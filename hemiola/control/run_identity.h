// A run's identity: its folder, its id and the checkpoint that it resumes from. The launcher
// chooses it for all nodes.
#pragma once

#include <string>

#include "hemiola/config/engine_config.h"
#include "hemiola/config/flags.h"

namespace hemiola {

// Where an agent keeps its copies of runs whose folder it does not see. Agents that share a disk
// give theirs different numbers. None of these folders need exist.
inline constexpr const char* kJoinedRuns = "runs/.joined";
std::string name_of_copy(const std::string& run_id, int number);
std::string run_id_of_copy(const std::string& folder);
bool is_machines_copy(const std::string& folder);

// Whether `resume.path` leads, on this machine, to the checkpoint that was chosen for the run.
bool sees_checkpoint(const ResumeFlags& resume);

// By default this is inside the run's folder. With `checkpoint.dir` it is the subfolder
// JOBNAME-RUNID, or that folder itself if the run has no id. Renaming the job does not change it.
std::string checkpoint_folder(const EngineConfig& config, const Flags& flags);

}  // namespace hemiola
