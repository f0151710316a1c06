// The supervisor starts one process per node, replaces lost ones, and makes sure that none outlives
// the job. It is single-threaded and takes no part in training. When a process ends:
//
//   - If the job is over, it waits for the other members and kills the remaining processes.
//   - If the node has left on request, it does nothing.
//   - If the node was killed or removed, it starts a replacement, unless the node keeps failing
//     early. If no member is left, it restarts all nodes from the newest checkpoint instead.
//   - If the nodes have lost rows and it knows of a checkpoint, it also restarts all nodes.
//   - If the node was a late joiner, or the failure concerns only that node, the job continues.
//   - After any other failure, it kills the others once they have had time to report their errors
//     or to write an emergency checkpoint.
//
// Nothing is restarted unless EngineConfig::survives(). The first SIGINT, SIGTERM, SIGHUP or
// SIGUSR1 asks the nodes to save their progress and shut down; a second one kills them.
#pragma once

#include <functional>

#include "hemiola/config/engine_config.h"
#include "hemiola/config/flags.h"
#include "hemiola/launch.h"

namespace hemiola {

// Finds the run's newest intact checkpoint. If there is none, it may return an empty result or
// throw Error, and the job restarts from where it last started.
using FindCheckpoint = std::function<ResumeFlags()>;

// Runs the job, prints the reasons for a failure, and returns the exit code. It leaves no process,
// socket or temporary folder behind, but the four signals above stay blocked. Throws Error.
// REQUIRES: this process has no other thread.
int supervise(const EngineConfig& config, const Flags& flags, const LaunchOptions& options,
              const FindCheckpoint& newest);

}  // namespace hemiola
