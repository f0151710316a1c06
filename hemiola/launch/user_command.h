// The command `hemiola run` starts a user's own training program once for each node (process) of a
// distributed job. These functions examine that program's command line for the supervisor, which is
// the process that starts the nodes.
#pragma once

#include <string>
#include <vector>

namespace hemiola {

// The default name of the job. For a command that runs Python, this is the name of the script or
// module, so `python -u train.py` gives "train". Otherwise it is the name of the executable.
// REQUIRES: the command is not empty.
std::string job_name_of(const std::vector<std::string>& command);

// Whether the command runs a Python script, directly or through a tool such as `uv run`.
bool runs_python(const std::vector<std::string>& command);

// PyTorch and NumPy start one thread per core unless OMP_NUM_THREADS says otherwise, and the
// rounding of their results depends on the number of threads. The supervisor therefore gives this
// environment variable the same value in all Python processes: the value in the supervisor's
// environment, or else 1. Dividing the cores among the nodes would make the results depend on the
// number of nodes and on the machines.
inline constexpr const char* kThreadCountVariable = "OMP_NUM_THREADS";

}  // namespace hemiola
