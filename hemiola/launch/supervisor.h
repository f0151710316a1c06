// The process supervisor, which both `hemiola train` (for built-in models) and `hemiola run` (for
// the user's own training program) use.
//
// The nodes of a job handle a lost node among themselves, but somebody has to start a replacement,
// restart the job if all nodes are lost, and make sure that no process outlives the job. The
// supervisor does that. It takes no part in training. It starts one process per node
// (node_process.h), sends each a start-up message with the job's settings and how to join it
// (startup_message.h), and then waits in a single-threaded loop for the nodes' status reports,
// their exits, signals and the user's requests to add or remove nodes (control_socket.h). By
// default it also runs the service that stores the *membership*, which is the list of the job's
// nodes, so that the job survives the loss of any node. On one machine that service is a further
// child process, and with several hosts it is part of this process (places.h).
//
// When a process ends, the supervisor acts on how it has ended:
//
//   - The job has finished or has shut down on request: the supervisor waits for the other
//     processes, and kills those that are not in the membership.
//   - The node has left on request: the supervisor does nothing.
//   - The process was killed by a signal (for a user's program, only SIGKILL or SIGTERM), its ssh
//     connection was lost, or the other nodes have removed it from the membership: the supervisor
//     starts a replacement, unless three successive processes of the node have each ended within 2
//     seconds of starting. But if no other process in the membership is still running, it restarts
//     all nodes from the newest checkpoint instead, and gives up when that has been necessary three
//     times without a new checkpoint in between.
//   - The nodes have lost rows of the model, and have no checkpoint of them: if the supervisor has
//     a checkpoint itself, or knows of one on a host (host_checkpoints.h), it restarts all nodes in
//     the same way.
//   - The process was started to join the running job and has failed, or one of its workers has
//     thrown an exception that concerns only this node: the job continues without the node. As a
//     rule, that is any exception that is not of Hemiola's class Error.
//   - Any other failure: the supervisor gives the other processes 1.5 seconds to report their
//     errors, and then kills them. It waits longer for those that may be writing an *emergency
//     checkpoint*, in which the surviving nodes of a job that cannot continue save the model.
//
// A job that cannot continue without a node, because it may have only one node or because of the
// setting `cluster.on_loss=end`, ends on any failure, and nothing is restarted.
//
// The first SIGINT, SIGTERM, SIGHUP or SIGUSR1 asks the nodes to save their progress and shut down;
// a second one kills them. Every decision is based on structured reports of how a node has ended,
// exit statuses and the stored membership, and none on the text of a message.
#pragma once

#include <functional>

#include "hemiola/config/engine_config.h"
#include "hemiola/config/flags.h"
#include "hemiola/launch.h"

namespace hemiola {

// Finds the newest intact checkpoint of the run (this execution of the job), and returns the flags
// that make a node resume from it. The supervisor calls it before it restarts all nodes. If there
// is none, it may either return an empty result or throw Error. In both cases the job restarts from
// the checkpoint or initial model with which it last started.
using FindCheckpoint = std::function<ResumeFlags()>;

// Runs the job with config.cluster.nodes processes and returns its exit code, after printing the
// reasons for a failure. `flags` are the command-line options, which say where the run's results
// go, how much to print and which faults to inject for testing. `options` says which program the
// nodes run, and on which hosts. `newest` finds the checkpoint for a restart. The function leaves
// no process, socket or temporary folder behind, and SIGINT, SIGTERM, SIGHUP and SIGUSR1 stay
// blocked after it returns. Throws Error. REQUIRES: this process has no other thread.
int supervise(const EngineConfig& config, const Flags& flags, const LaunchOptions& options,
              const FindCheckpoint& newest);

}  // namespace hemiola
