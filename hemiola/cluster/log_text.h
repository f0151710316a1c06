// Formats durations, nodes and workers for log lines and error messages.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "hemiola/core/membership.h"
#include "hemiola/core/types.h"

namespace hemiola {

// "12.3 s", or "60 s" for a whole number of seconds.
std::string text_of(Duration d);

std::string name_of(NodeId node);  // "node 2"

// "node 2", "nodes 1 and 2", "nodes 1, 2, 3 and 17 more".
std::string names_of(std::span<const NodeId> nodes);

// "worker 5 on node 2"; "workers 4 and 5 on node 2, worker 7 on node 3 and 9 more".
std::string names_of(std::span<const WorkerId> workers, const Membership& membership);

// REQUIRES: the worker's node is in `membership`.
NodeId node_of(WorkerId worker, const Membership& membership);

}  // namespace hemiola
