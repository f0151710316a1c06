// Joining a job that an external launcher has started, such as Slurm, mpirun, torchrun or
// Kubernetes. Hemiola's own launcher, which would tell each process how to join, is then absent.
// Each process knows only its rank and the address of node 0, which find_place() in
// hemiola/launch.h returns in a LaunchPlace. From these it derives its NodePlace, which is all that
// it needs to join: where to listen, under which host name the others can reach it, and the secret
// with which nodes authenticate each other.
#pragma once

#include <string>
#include <vector>

#include "hemiola/config/engine_config.h"
#include "hemiola/events.h"
#include "hemiola/launch.h"
#include "hemiola/launch/node_place.h"

namespace hemiola {

// Throws Error if the setting `cluster.rendezvous` (the address of node 0) or `cluster.secret_file`
// (the file that holds the secret) is invalid, even if this run would not use it. `launched` is
// true if an external launcher has started the nodes, or if the command-line flag --hosts names the
// machines on which to start them. If `launched` is false, `cluster.rendezvous` must not be set.
void check_connection_options(const EngineConfig& config, bool launched);

// Returns the settings in the environment variable HEMIOLA_SETTINGS, which have the form key=value
// and are separated by spaces. External launchers pass the environment on to every process, so a
// batch script can configure a user's training program in this way without changing that program.
// Throws Error.
std::vector<NamedSetting> settings_from_environment(const Environment& environment);

// Builds this process's NodePlace from its rank and the address of node 0 in `launched`. The secret
// is read from `cluster.secret_file`. Without that setting, all nodes must be on one machine, where
// they share a secret in a file that only their Unix user can read (secret.h). Warnings go to
// `events`. Throws Error.
NodePlace external_place(const LaunchPlace& launched, const EngineConfig& config,
                         EventStream& events);

// Without an external store such as etcd, node 0 holds the membership (the list of the job's
// nodes), and the job ends if node 0 is lost. If the job would survive the loss of other nodes,
// this logs a warning that names the settings for an external store.
void warn_if_job_depends_on_node_0(const EngineConfig& config, EventStream& events);

}  // namespace hemiola
