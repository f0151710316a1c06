// What the variables of schedulers say about this process. See also find_task() in launch.h.
#pragma once

#include <string>

#include "hemiola/unstable/launch.h"

namespace hemiola {

// Names the socket at which a node may ask its agent to "deliver", "follow" or "withdraw" a path
// (agent/workspace.h), or for a link. A Python process asks there for the node's "place". Another
// descendant of a node asks whether it may train "alone", and any answer is a refusal. A request
// ends when its sender stops sending.
inline constexpr const char* kAgentVariable = "HEMIOLA_AGENT";
inline constexpr const char* kNodeVariable = "HEMIOLA_NODE";
// How many nodes the job had at its start.
inline constexpr const char* kNodesVariable = "HEMIOLA_NODES";

inline constexpr const char* kTrainsInChild =
    "the command trains in a child process that has not inherited its node's place in the job, so "
    "each node would train a model of its own; give `hemiola run` the training script itself, keep "
    "the descriptor in HEMIOLA_CONTROL_FD open for the child, or unset HEMIOLA_NODES for a child "
    "that is meant to train alone";

// For a process without an agent. They throw Error if it may be one of several, because each would
// train a model of its own.
void refuse_descendant_of_node(const Environment& environment);
void refuse_several_tasks(const Environment& environment);

// Whether a scheduler keeps a machine reserved for as long as this process runs.
bool holds_allocation(const Environment& environment);

// The first host of a Slurm node list: "n[3-5,9],m1" → "n3". Throws Error if the list is malformed.
std::string first_host(const std::string& node_list);

}  // namespace hemiola
