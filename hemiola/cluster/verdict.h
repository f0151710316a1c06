// Decides whether a failure ends a distributed training job or only removes a node, and writes the
// reason for the user. The functions are pure, so the result does not depend on the node that
// evaluates them.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>

#include "hemiola/cluster/messages.h"
#include "hemiola/cluster/options.h"
#include "hemiola/core/membership.h"

namespace hemiola {

// The reason with which a job ends if the only nodes left are new ones, which do not have the model
// yet.
inline constexpr const char* kModelIsLost = "all nodes that had the trained model are lost";
// The beginning of the reason when some nodes (one side of a network partition) have lost contact
// with the rest, and cannot know whether the rest continue without them.
inline constexpr const char* kCutOff = "this part of the cluster is cut off: ";

// The decision about a failure. If `removable_node` is not set, the failure ends the job. Otherwise
// a job that is configured to survive failures may continue without the node `removable_node`. In
// such a job, failed links (connections between two nodes) are not judged here but by asking all
// nodes which of their links work (roll_call.h).
struct Verdict {
  std::string reason;
  std::optional<NodeId> removable_node = std::nullopt;
};

// The node `from` reports the failure in the message `failed`, and the node `judge` decides. If a
// link broke, or a node was silent beyond its timeout or sent an invalid message, the reason names
// `from` as the observer, unless `from` equals `judge`.
Verdict judge_failure(const Failed& failed, NodeId from, NodeId judge);

// True if a link broke or a node was silent or unreachable, so that the job may succeed when
// restarted. False if a worker or a node reported an error of its own, or a message was invalid.
bool is_retryable(const Failed& failed);

// Describes how the training data of `node` differ from those of the node `self`, given their
// fingerprints (hashes and sizes) `there` and `here`. It also reports nodes that have the same data
// but have chosen different methods of synchronising the model. The result is empty if there is no
// difference, or if either hash is unknown (0).
std::string judge_data(NodeId node, const DataFingerprint& there, NodeId self,
                       const DataFingerprint& here);

// The verdict if the nodes in `missing` have not joined in time. Its reason names them, and says
// how many nodes have joined. Here and below, `options` has the time limit (join_timeout).
Verdict judge_absence(std::span<const NodeId> missing, const ClusterOptions& options);

// The verdict if all nodes have joined, but those in `missing` could not connect to all others in
// time.
Verdict judge_unready(std::span<const NodeId> missing, const ClusterOptions& options);

}  // namespace hemiola
