// The supervisor has the agents start one process per node, replaces lost ones, and makes sure that
// none outlives the job. It is single-threaded and takes no part in training. It observes the
// processes and carries out what job_policy.h decides.
//
// Nothing is restarted with cluster.on_loss=end. The first SIGINT, SIGTERM, SIGHUP or
// SIGUSR1 asks the nodes to save their progress and shut down; a second one kills them.
#pragma once

#include <functional>

#include "hemiola/config/engine_config.h"
#include "hemiola/config/flags.h"
#include "hemiola/launcher/fleet.h"

namespace hemiola {

// Finds the run's newest intact checkpoint. If there is none, it may return an empty result or
// throw Error, and the job restarts from where it last started.
using FindCheckpoint = std::function<ResumeFlags()>;

// Runs the job, prints the reasons for a failure, and returns the exit code. It leaves no process,
// socket or temporary folder behind, but the four signals above stay blocked. Throws Error.
// REQUIRES: this process has no other thread.
int supervise(const EngineConfig& config, const Flags& flags, fleet::Fleet& fleet,
              const FindCheckpoint& newest);

}  // namespace hemiola
