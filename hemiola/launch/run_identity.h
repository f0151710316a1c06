// Identifies a run (one execution of a job) by the folder that it writes to and the checkpoint that
// it resumes from.
//
// One process chooses the folder and the checkpoint for all nodes. Hemiola's own launcher process,
// the supervisor, passes the decision on to each node that it starts. Under an external launcher
// such as Slurm, node 0 decides, and the others receive the decision with the list of the job's
// nodes, so the nodes need not share a file system.
#pragma once

#include <string>

#include "hemiola/config/engine_config.h"
#include "hemiola/config/flags.h"

namespace hemiola {

// Serialises the fields of `flags` (a node's launch options) that identify the run: its folder, its
// random id, the checkpoint that it resumes from, and the error message if the run cannot begin.
// The string holds binary data.
std::string encode_run_identity(const Flags& flags);
// The inverse of encode_run_identity(). Returns false if `text` is malformed.
bool decode_run_identity(const std::string& text, Flags& flags);

// The folder of this run's checkpoints, which by default is inside the run's folder. If the setting
// `checkpoint.dir` is set, it is that folder's subfolder JOBNAME-RUNID, or that folder itself if
// the run has no id. A run keeps its subfolder if it is resumed under another job name.
std::string checkpoint_folder(const EngineConfig& config, const Flags& flags);

}  // namespace hemiola
