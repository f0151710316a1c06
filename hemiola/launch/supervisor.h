// The process supervisor, which `hemiola train` and `hemiola run` both use.
//
// The nodes of a job handle a lost node among themselves, but somebody has to start a replacement,
// restart the job if all nodes are lost, and make sure that no process outlives it. The supervisor
// does that. It takes no part in training. It starts one process per node (node_process.h), sends
// each its order (node_order.h), and then waits in a single-threaded loop for reports, exits,
// signals and the user's requests to add or remove nodes (control_socket.h).
//
// When a process ends, the supervisor acts on how it has ended:
//
//   the job is done or stopped     waits for the others, and kills those that are not members
//   it has left on request         nothing
//   it was killed or removed       starts a replacement, unless the node keeps failing at once
//   it could not join later, or
//   only its worker has failed     lets the job continue without it
//   it was the last member         restarts all nodes from the newest checkpoint
//   any other failure              gives the others a moment to report, then kills them
//
// The first SIGINT, SIGTERM, SIGHUP or SIGUSR1 asks the nodes to shut down gracefully; a second one
// kills them. Every decision rests on typed outcomes, exit statuses and the stored membership, and
// none on the text of a message.
#pragma once

#include <functional>

#include "hemiola/config/engine_config.h"
#include "hemiola/config/flags.h"
#include "hemiola/launch.h"

namespace hemiola {

// Finds the newest usable checkpoint of the run. If there is none, it returns an empty result or
// throws Error.
using FindCheckpoint = std::function<ResumeFlags()>;

// Runs the job with config.cluster.nodes processes and returns its exit code, after printing the
// reasons for a failure. It leaves no process, socket or temporary folder behind, and the four
// signals above stay blocked. Throws Error. REQUIRES: this process has no other thread.
int supervise(const EngineConfig& config, const Flags& flags, const LaunchOptions& options,
              const FindCheckpoint& newest);

}  // namespace hemiola
