// Decides when the first membership forms. It has only nodes that are ready, so one that is left
// behind keeps its process, and later joins like any other. No I/O and no clock.
//
// Once enough nodes are ready, the others get as long as those ask for in their Join.
#pragma once

#include <algorithm>
#include <optional>
#include <vector>

#include "hemiola/cluster/membership/membership_planner.h"

namespace hemiola {

// A node that has taken `took` to get ready waits as long again, so a wait at most doubles a start.
inline Duration wait_for_others(Duration took, Duration least) {
  return std::max({took, least, seconds(10)});
}

class StartGate {
 public:
  // The arguments must outlive this.
  StartGate(const ClusterOptions& options, const MembershipPlanner& planner)
      : options_(options), planner_(planner) {}

  // The processes that a launcher has started. Without any, these are the initial nodes.
  void set_started(std::vector<Member> started) { started_ = std::move(started); }
  // Then the launcher replaces processes that hang or fail, and ends a job that cannot begin.
  bool is_supervised() const { return !started_.empty(); }
  // Whether the failure of this node may be due to its machine, so that others can do better.
  bool has_other_machine(NodeId node) const;

  // Returns whether the job may begin.
  bool update(Instant now);
  // Whether so few have connected that it cannot open.
  bool lacks_nodes() const;

  std::vector<NodeId> expected() const;
  std::vector<NodeId> absent() const;  // they have not connected
  std::vector<NodeId> unready() const;
  std::optional<Instant> ready_since() const { return ready_since_; }

 private:
  size_t needed() const;

  const ClusterOptions& options_;
  const MembershipPlanner& planner_;
  std::vector<Member> started_;
  std::optional<Instant> ready_since_;  // enough nodes have been
  Duration wait_;
};

}  // namespace hemiola
