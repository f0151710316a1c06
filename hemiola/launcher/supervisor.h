// The launcher's main loop, which brings the user's signals and requests to the job. It is
// single-threaded and takes no part in training.
//
// The first SIGINT, SIGTERM, SIGHUP or SIGUSR1 asks the nodes to save their progress and shut down;
// a second one kills them.
#pragma once

#include "hemiola/launcher/fleet.h"

namespace hemiola {

// Runs the job, prints the reasons for a failure, and returns the exit code. It leaves no process,
// socket or temporary folder behind, but the four signals above stay blocked. Throws Error.
// REQUIRES: this process has no other thread.
int supervise(const Flags& flags, fleet::Fleet& fleet);

}  // namespace hemiola
