// The `hemiola` program: parses the command line and carries out the command.
#pragma once

namespace hemiola {

// Returns the exit code. It takes over the process's signals and terminal, so call it once.
int main(int argc, char** argv);

}  // namespace hemiola
