// Joining a job under an external launcher, such as Slurm, mpirun, torchrun or Kubernetes. Each
// process knows only its rank and the address of node 0, and derives its NodePlace from them.
#pragma once

#include <string>
#include <vector>

#include "hemiola/config/engine_config.h"
#include "hemiola/control/node_place.h"
#include "hemiola/events.h"
#include "hemiola/unstable/launch.h"

namespace hemiola {

// Throws Error if `cluster.rendezvous` or `cluster.secret_file` is invalid, even if it is unused.
// `cluster.rendezvous` may be set only if the nodes are `launched` externally.
void check_connection_options(const EngineConfig& config, bool launched);

// Parses HEMIOLA_SETTINGS, which holds key=value pairs separated by spaces. Throws Error.
std::vector<NamedSetting> settings_from_environment(const Environment& environment);

// Without `cluster.secret_file`, all nodes must be on one machine, where they share their user's
// secret (secret.h). Warnings go to `events`. May wait `cluster.join_timeout_s` for the name of
// node 0 to become known. Throws Error.
NodePlace external_place(const LaunchPlace& launched, const EngineConfig& config,
                         EventStream& events);

// Without an external store, node 0 holds the membership and the job cannot survive its loss.
void warn_if_job_depends_on_node_0(const EngineConfig& config, EventStream& events);

}  // namespace hemiola
