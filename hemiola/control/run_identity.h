// A run's identity: its folder, its id and the checkpoint that it resumes from. The supervisor
// chooses it for all nodes. Under an external launcher node 0 does, and the others receive it with
// the membership, so they need not share a file system.
#pragma once

#include <string>

#include "hemiola/config/engine_config.h"
#include "hemiola/config/flags.h"

namespace hemiola {

// The result is binary, and includes the refusal if the run cannot begin.
std::string encode_run_identity(const Flags& flags);
// Returns false if `text` is malformed.
bool decode_run_identity(const std::string& text, Flags& flags);

// By default this is inside the run's folder. With `checkpoint.dir` it is the subfolder
// JOBNAME-RUNID, or that folder itself if the run has no id. Renaming the job does not change it.
std::string checkpoint_folder(const EngineConfig& config, const Flags& flags);

}  // namespace hemiola
