// A run's identity: its folder, its id and the checkpoint that it resumes from. The launcher
// chooses it for all nodes.
#pragma once

#include <string>

#include "hemiola/config/engine_config.h"
#include "hemiola/config/flags.h"

namespace hemiola {

// Where an agent keeps its copies of runs whose folder it does not see, each as RUNID-N.
inline constexpr const char* kJoinedRuns = "runs/.joined";
bool is_machines_copy(const std::string& folder);  // it need not exist

// The result is binary.
std::string encode_run_identity(const Flags& flags);
// Returns false if `text` is malformed.
bool decode_run_identity(const std::string& text, Flags& flags);

// By default this is inside the run's folder. With `checkpoint.dir` it is the subfolder
// JOBNAME-RUNID, or that folder itself if the run has no id. Renaming the job does not change it.
std::string checkpoint_folder(const EngineConfig& config, const Flags& flags);

}  // namespace hemiola
