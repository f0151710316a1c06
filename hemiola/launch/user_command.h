// Examines the command line of the program that `hemiola run` starts.
#pragma once

#include <string>
#include <vector>

namespace hemiola {

// The name of the Python script or module, or else of the executable: `python -u train.py` gives
// "train". REQUIRES: the command is not empty.
std::string job_name_of(const std::vector<std::string>& command);

// Whether the command runs a Python script, directly or through a tool such as `uv run`.
bool runs_python(const std::vector<std::string>& command);

// Rounding in PyTorch and NumPy depends on the number of threads, so all Python processes get the
// supervisor's value of this variable, or else 1. Dividing the cores among the nodes would make the
// results depend on the number of nodes and on the machines.
inline constexpr const char* kThreadCountVariable = "OMP_NUM_THREADS";

}  // namespace hemiola
