// Lets Hemiola adapt a Python program that never imports it (python/hemiola/_unchanged.py).
//
// Python runs the first sitecustomize.py on its path. The agent puts one there for its nodes only,
// because their interpreter may be any, such as that of `uv run`.
#pragma once

#include <string>

#include "hemiola/unstable/launch.h"

namespace hemiola::fleet {

// Writes the file below the agent's `folder`, and returns the nodes' PYTHONPATH. Throws Error.
std::string with_python_hook(const std::string& folder, Environment environment);

}  // namespace hemiola::fleet
