// Pure functions that decide whether a failure ends the job or only removes a node, and write the
// reason for the user.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>

#include "hemiola/cluster/messages.h"
#include "hemiola/cluster/options.h"
#include "hemiola/core/membership.h"

namespace hemiola {

inline constexpr const char* kModelIsLost = "all nodes that had the trained model are lost";
// Begins the reason of nodes that cannot know whether the rest continue without them.
inline constexpr const char* kCutOff = "this part of the cluster is cut off: ";

// The failure ends the job, unless `removable_node` is set and the job survives failures. Such a
// job leaves failed links to the roll call.
struct Verdict {
  std::string reason;
  std::optional<NodeId> removable_node = std::nullopt;
};

// If `from` reports on another node, the reason names it as the observer, unless it is `judge`.
Verdict judge_failure(const Failed& failed, NodeId from, NodeId judge);

// True if a link broke or a node was silent or unreachable, so that the job may succeed when
// restarted. False if a worker or a node reported an error of its own, or a message was invalid.
bool is_retryable(const Failed& failed);

// Describes how the data or the scheme of `node` differ from those of `self`. The result is empty
// if there is no difference, or if either digest is unknown.
std::string judge_data(NodeId node, const DataFingerprint& there, NodeId self,
                       const DataFingerprint& here);

// The nodes in `missing` have not joined within join_timeout.
Verdict judge_absence(std::span<const NodeId> missing, const ClusterOptions& options);

// All nodes have joined, but those in `missing` could not connect to all others in time.
Verdict judge_unready(std::span<const NodeId> missing, const ClusterOptions& options);

}  // namespace hemiola
