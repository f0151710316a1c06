// Which run a job is: the folder that it writes to, and the checkpoint that it resumes from.
//
// One process decides this for all nodes. The supervisor passes the decision on to each node that
// it starts. Under an external launcher node 0 decides, and the others receive the decision with
// the list of the job's nodes, so the nodes need not share a file system.
#pragma once

#include <string>

#include "hemiola/config/engine_config.h"
#include "hemiola/config/flags.h"

namespace hemiola {

// Serialises the fields of `flags` that identify the run. The result is binary.
std::string run_text(const Flags& flags);
// The inverse of run_text(). Returns false if the text is malformed.
bool read_run(const std::string& text, Flags& flags);

// Where this run's checkpoints are: in the run's folder, or under `checkpoint.dir` if that is set.
std::string checkpoint_folder(const EngineConfig& config, const Flags& flags);

}  // namespace hemiola
