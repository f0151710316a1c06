// For a node that Slurm, mpirun, torchrun or Kubernetes has started: where it listens, and what it
// needs to join the others.
#pragma once

#include <string>

#include "hemiola/config/engine_config.h"
#include "hemiola/events.h"
#include "hemiola/launch.h"
#include "hemiola/launch/node_place.h"

namespace hemiola {

// Throws Error if `cluster.rendezvous` or `cluster.secret_file` cannot be right, also for a run
// that could do without. `launched`: something has told this process which nodes there are.
void check_meeting(const EngineConfig& config, bool launched);

// The secret is in cluster.secret_file. Without it all nodes must be on one machine, and use the
// secret of the user who runs them. Throws Error.
NodePlace external_place(const LaunchPlace& launched, const EngineConfig& config,
                         EventStream& events);

}  // namespace hemiola
