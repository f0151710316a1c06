// The subcommands that train or control a running job. Each returns the exit code, or throws Error.
#pragma once

#include "cli/command_line.h"
#include "job/file_job.h"

namespace hemiola {

// Under a scheduler the command becomes that of one task, whose nodes --nodes counts.
void adapt_to_scheduler(Command& command);

// `file` is null unless the job was inferred from a data file.
int train_command(JobText text, const Command& command, const FileJob* file);
int sim_command(const JobText& text, const Command& command);
int run_command(const Command& command);
int join_command(const Command& command);
// `hemiola node`: trains as one node, with the settings that the supervisor sends.
int node_command();
// `hemiola join` and `hemiola leave`.
int resize_command(const Command& command);

}  // namespace hemiola
