// Examines the command line of the program that `hemiola run` starts.
#pragma once

#include <string>
#include <vector>

#include "hemiola/unstable/launch.h"

namespace hemiola {

// The command of a node: that of the user, or the one for built-in models.
inline std::vector<std::string> node_command_of(const LaunchOptions& options) {
  return options.command.empty() ? std::vector<std::string>{options.program, "node"}
                                 : options.command;
}

// The name of the Python script or module, or else of the executable: `python -u train.py` gives
// "train". REQUIRES: the command is not empty.
std::string job_name_of(const std::vector<std::string>& command);

// As one would type them into a shell.
std::string shell_words(const std::vector<std::string>& words);

// These tell whether two machines run the same training. Folders in the arguments do not count.
uint64_t hash_of_arguments(const std::vector<std::string>& command);

// Whether the command may run Python: it names Python, or its program is a script, which may be a
// console script such as `trl` or a shell script.
bool runs_python(const std::vector<std::string>& command);

// Rounding in PyTorch and NumPy depends on the number of threads, so Python processes get their
// agent's value of this variable, or else the supervisor's, or else 1. Dividing the cores among the
// nodes would make the results depend on the number of nodes and on the machines.
inline constexpr const char* kThreadCountVariable = "OMP_NUM_THREADS";

}  // namespace hemiola
