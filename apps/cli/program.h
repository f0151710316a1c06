// The `hemiola` program: parses the command line and carries out the command.
#pragma once

namespace hemiola {

// Returns the exit code. It changes how the whole process handles signals and uncaught exceptions,
// so call it once.
int main(int argc, char** argv);

}  // namespace hemiola
