// Decides whether a node may join a distributed training job. The functions are pure, and explain
// every refusal.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "hemiola/cluster/messages.h"
#include "hemiola/cluster/options.h"

namespace hemiola {

// Returns why the request `join` from node `from` is refused, or nullopt if the node may join. The
// leader, which is the node that coordinates the job, calls this with its own options as `here`.
// `joined` holds the accepted requests of the nodes that are still waiting to become part of the
// job. A request for a rank (the number of a node) is refused if `joined` has a request of another
// process for that rank. The same process may repeat its request.
std::optional<std::string> refusal(const ClusterOptions& here, NodeId from, const Join& join,
                                   const std::map<NodeId, Join>& joined);

// Compares the settings of two nodes, given as lines "key = value", describes the difference with
// the alphabetically first key, and counts any others: "dim = 16 there and dim = 32 here, and 2
// more". `there` has the settings of the joining node, and `here` those of the leader. The result
// is empty if there is no difference.
std::string difference(const std::string& there, const std::string& here);

}  // namespace hemiola
