// What the variables of schedulers say about this process. See also find_task() in launch.h.
#pragma once

#include <string>

#include "hemiola/unstable/launch.h"

namespace hemiola {

// Names the socket at which a node may ask its agent to "deliver", "follow" or "withdraw" a path
// (agent/workspace.h), or for a link. A request ends when the node stops sending.
inline constexpr const char* kAgentVariable = "HEMIOLA_AGENT";
// How many nodes the job had at its start.
inline constexpr const char* kNodesVariable = "HEMIOLA_NODES";

// For a process without an agent. They throw Error if it is one of several, because each would
// train a model of its own.
void refuse_descendant_of_node(const Environment& environment);
void refuse_several_tasks(const Environment& environment);

// Whether a scheduler keeps a machine reserved for as long as this process runs.
bool holds_allocation(const Environment& environment);

// The first host of a Slurm node list: "n[3-5,9],m1" → "n3". Throws Error if the list is malformed.
std::string first_host(const std::string& node_list);

}  // namespace hemiola
