// Lets Hemiola adapt a Python program that never imports it (python/hemiola/_unchanged.py).
//
// Python runs the first sitecustomize.py on its path. The agent puts one there for its nodes only,
// because their interpreter may be any, such as that of `uv run`.
#pragma once

#include "hemiola/unstable/launch.h"

namespace hemiola::fleet {

// Writes the file, and returns the variables that a node needs for it. Throws Error.
Environment variables_for_python_hook(Environment environment);

}  // namespace hemiola::fleet
