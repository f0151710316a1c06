// What happens after a failure, and the words for it: the only place that decides. Pure, and the
// same wherever the coordinator runs.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>

#include "hemiola/cluster/messages.h"
#include "hemiola/cluster/options.h"
#include "hemiola/core/membership.h"

namespace hemiola {

// How a job ends if only new nodes are left.
inline constexpr const char* kNobodyKnows = "all nodes that had the trained model are lost";
// How the reason begins if nodes cannot know whether others go on without them.
inline constexpr const char* kCutOff = "this side is cut off: ";

// Without `gone` the failure ends the job. Otherwise the job may continue without that node, if it
// survives lost nodes (options.h). In such a job failed links are not judged here, but by a roll
// call (roll_call.h).
struct Verdict {
  std::string reason;
  std::optional<NodeId> gone = std::nullopt;
};

// `from` reports `failed`; `judge` is the node that decides, and needs no witness.
Verdict judge_failure(const Failed& failed, NodeId from, NodeId judge);

// Machines or links have failed, not the job: it may succeed when it is started again.
bool may_pass(const Failed& failed);

// What the node's data have other than those of `here`; empty: as far as is known, nothing.
std::string judge_data(NodeId node, const DataMark& there, NodeId self, const DataMark& here);

// Some nodes have not joined in time: names them, and says how many are here.
Verdict judge_absence(std::span<const NodeId> missing, const ClusterOptions& options);

// All nodes have joined, but some could not connect to all others in time.
Verdict judge_unready(std::span<const NodeId> missing, const ClusterOptions& options);

}  // namespace hemiola
