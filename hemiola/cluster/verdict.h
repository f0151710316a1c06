// Decides whether a failure ends the job or only removes a node, and writes the reason for the
// user. The functions are pure, so the result does not depend on the node that evaluates them.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>

#include "hemiola/cluster/messages.h"
#include "hemiola/cluster/options.h"
#include "hemiola/core/membership.h"

namespace hemiola {

// The reason with which a job ends if only newly joined nodes are left.
inline constexpr const char* kModelIsLost = "all nodes that had the trained model are lost";
// The beginning of the reason when nodes cannot know whether others continue without them.
inline constexpr const char* kCutOff = "this side is cut off: ";

// If `gone` is not set, the failure ends the job. Otherwise a job that survives failures may
// continue without that node. In such a job, failed links are not judged here but by asking all
// nodes which of their links work (roll_call.h).
struct Verdict {
  std::string reason;
  std::optional<NodeId> gone = std::nullopt;
};

// The node `from` reports the failure, and the node `judge` decides. The reason names `from` only
// if the two differ.
Verdict judge_failure(const Failed& failed, NodeId from, NodeId judge);

// True if machines or links have failed rather than the job, so that it may succeed when restarted.
bool is_retryable(const Failed& failed);

// Describes how the training data of `node` differ from those of `self`; empty if no difference is
// known.
std::string judge_data(NodeId node, const DataFingerprint& there, NodeId self,
                       const DataFingerprint& here);

// Some nodes have not joined in time: names them, and says how many are here.
Verdict judge_absence(std::span<const NodeId> missing, const ClusterOptions& options);

// All nodes have joined, but some could not connect to all others in time.
Verdict judge_unready(std::span<const NodeId> missing, const ClusterOptions& options);

}  // namespace hemiola
