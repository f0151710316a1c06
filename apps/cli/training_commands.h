// The commands that train: `train`, `sim`, `calibrate` and `tune`, and those about a running job.
// Each returns the program's exit code, or throws Error.
#pragma once

#include "cli/command_line.h"
#include "job/file_job.h"

namespace hemiola {

// `file` is set if the command names a file of data instead of a job file.
int train_command(JobText text, const Command& command, const FileJob* file);
int sim_command(const JobText& text, const Command& command);
int calibrate_command(JobText text, const Command& command);
int tune_command(const JobText& text, const Command& command, const FileJob* file);

// `hemiola run`: supervises a user's program.
int run_command(const Command& command);
// `hemiola node`: trains as one node of the job that the supervisor describes.
int node_command();
// `hemiola join` and `hemiola leave`.
int resize_command(const Command& command);

}  // namespace hemiola
