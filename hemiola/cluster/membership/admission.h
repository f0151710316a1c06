// Pure functions that decide whether a node may join a job, and explain every refusal.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "hemiola/cluster/messages.h"
#include "hemiola/cluster/options.h"

namespace hemiola {

// Returns nullopt if the node may join. `here` has the leader's options, and `joined` the accepted
// requests of nodes that are not members yet. A process may repeat its request, but another process
// is refused the same rank.
std::optional<std::string> refusal(const ClusterOptions& here, NodeId from, const Join& join,
                                   const std::map<NodeId, Join>& joined);

// Compares settings that are given as lines "key = value". Returns a text such as "dim = 16 there
// and dim = 32 here, and 2 more", or an empty one if they are equal.
std::string difference(const std::string& there, const std::string& here);

}  // namespace hemiola
