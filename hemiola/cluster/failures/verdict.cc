#include "hemiola/cluster/failures/verdict.h"

#include <fmt/format.h>

#include "hemiola/cluster/log_text.h"
#include "hemiola/cluster/membership/admission.h"
#include "hemiola/core/exit_status.h"

namespace hemiola {

Verdict judge_failure(const Failed& failed, NodeId from, NodeId judge) {
  const NodeId node{failed.subject};
  const std::string subject = name_of(node);
  const std::string witness = from == judge ? "" : " (seen by " + name_of(from) + ")";
  switch (failed.what) {
    case Failed::What::worker:
    case Failed::What::node_only: {
      const bool is_whole_node = failed.subject == kNoWorker.value;
      const std::string worker = is_whole_node ? "" : fmt::format(", worker {}", failed.subject);
      const bool node_only = failed.what == Failed::What::node_only;
      const bool names_node = is_exclusion(failed.code) || failed.code == ErrorCode::disputed;
      return {names_node ? failed.text : name_of(from) + worker + ": " + failed.text,
              node_only ? std::optional(from) : std::nullopt};
    }
    case Failed::What::lost:
      return {subject + " was lost: " + failed.text + witness};
    case Failed::What::silent:
      return {failed.text + witness};
    case Failed::What::unreachable:
      return {name_of(from) + " cannot reach " + subject + " " + failed.text};
    case Failed::What::invalid_message:
      return {subject + " sent " + failed.text + witness};
  }
  return {name_of(from) + " failed: " + failed.text};
}

bool is_retryable(const Failed& failed) {
  return !failed.of_worker() && failed.what != Failed::What::invalid_message;
}

std::string judge_data(NodeId node, const DataFingerprint& there, NodeId self,
                       const DataFingerprint& here) {
  if (there.digest == 0 || here.digest == 0) return "";
  if (there.digest == here.digest) {
    if (there.state_machines == here.state_machines) return "";
    return fmt::format(
        "replicas of the model fit into the memory of only one of {} and {}, so they have chosen "
        "different schemes; set sync.scheme=essp(3)",
        name_of(node), name_of(self));
  }
  // If the sizes of the data differ, they are the likely cause of other shapes.
  if (there.examples == here.examples) {
    const std::string declared =
        there.declarations.empty() ? "" : difference(there.declarations, here.declarations);
    if (!declared.empty() || here.examples == 0) {
      return fmt::format(
          "{} has a different model from {}{}; build it from the same arguments, files and seed "
          "on all nodes",
          name_of(node), name_of(self), declared.empty() ? ", or other data" : ": " + declared);
    }
  }
  const std::string text =
      name_of(node) + " has loaded different data from " + name_of(self) + ": ";
  if (there.examples == here.examples) {
    return text +
           "the number of examples matches, but their content differs; are the data files the "
           "same?";
  }
  return fmt::format("{}{} examples, not {}; are the data files the same?", text, there.examples,
                     here.examples);
}

Verdict judge_absence(std::span<const NodeId> missing, const ClusterOptions& o) {
  return {fmt::format("{} did not join: waited {}{}; {} of {} nodes have connected",
                      names_of(missing), text_of(o.join_timeout),
                      o.address.empty() ? "" : " at " + o.address, o.nodes - missing.size(),
                      o.nodes)};
}

Verdict judge_unready(std::span<const NodeId> missing, const ClusterOptions& o) {
  return {names_of(missing) + (missing.size() == 1 ? " is" : " are") +
          " not connected to all other nodes: waited " + text_of(o.join_timeout)};
}

}  // namespace hemiola
