// The subcommands of the command-line program `hemiola` that train, or that control a running job.
// `sim` trains on a simulated cluster, or simulates an earlier training run from that run's saved
// timings. `command` is always the parsed command line.
// Each function returns the program's exit code, or throws Error.
#pragma once

#include "cli/command_line.h"
#include "job/file_job.h"

namespace hemiola {

// `text` holds the job's settings as the user wrote them. A command may name a file of data instead
// of a job file (a file of settings). `file` then describes the job that was inferred from those
// data, and is otherwise null.
int train_command(JobText text, const Command& command, const FileJob* file);
int sim_command(const JobText& text, const Command& command);

// `hemiola sim RUN`: estimates how fast the earlier run in the folder `run` would be under each
// synchronisation scheme (such as SSP or gossip), and ranks the schemes.
int what_if_command(const std::string& run, const Command& command);
// `hemiola run`: starts a user's program once per node, and restarts processes that are killed (see
// launch() in hemiola/launch.h).
int run_command(const Command& command);
// `hemiola node`: trains as one node of a job. The supervisor, which is the process that has
// started this one, sends it the job's settings.
int node_command();
// `hemiola join` and `hemiola leave`: add nodes to a running job, or remove them.
int resize_command(const Command& command);

}  // namespace hemiola
