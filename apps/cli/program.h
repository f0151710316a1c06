// The command line as a function, for the `hemiola` program and for programs with own models.
#pragma once

#include <vector>

#include "models/list.h"

namespace hemiola {

// Does what the arguments say (train, sim, predict, ...), with `models` beside the built-in ones,
// and returns the exit code. It takes the process over: its signals, its terminal. Nodes are this
// program started again, so call it first thing, and once.
int main(int argc, char** argv, const std::vector<ModelKind>& models = {});

}  // namespace hemiola
