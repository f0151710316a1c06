// An all-reduce of a few numbers along a tree of the nodes, which spares the leader two messages
// for each worker. An inner node sends its parent one part for its whole subtree, and a leaf one
// for each worker. The leader adds up what reaches it (work_coordinator.h), and the sum travels
// back down. A subtree consists of consecutive members, so the order of the additions depends only
// on the numbers of nodes and workers.
//
// A broken link of the leader leads to a new membership. When any other link is restored, the child
// resends its unanswered parts, and the parent the latest sum.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/cluster/work/reducer.h"
#include "hemiola/core/state_machine.h"

namespace hemiola {

// Where a node is in the tree. Nodes are named by their rank, their position in the membership.
struct TreePosition {
  static constexpr uint32_t kFanOut = 8;

  // REQUIRES: rank < nodes.
  TreePosition(uint32_t rank, uint32_t nodes);

  uint32_t parent = 0;  // the root is its own parent
  std::vector<uint32_t> children;
  uint32_t subtree_end = 0;  // the first rank after the node's subtree
};

// Each membership needs a new object.
class SumTree {
 public:
  // A node that is not a member is outside of the tree.
  SumTree(NodeId self, const Membership& membership);

  NodeId parent() const { return parent_; }
  // Whether `from` is a child of this node, and `part` is from workers of this node's subtree. It
  // is always false on the leader, where work_coordinator.h takes the parts.
  bool expects(NodeId from, const ReducePart& part) const;

  // Takes the part of a local worker or a child. Returns why it is invalid, or an empty string.
  [[nodiscard]] std::string add(ReducePart part, Outbox& out);
  // `body` is the encoded ReduceSum from the parent.
  void pass_down(uint32_t round, const Bytes& body, Outbox& out);
  void on_link_restored(NodeId peer, Outbox& out);

 private:
  NodeId parent_;
  std::vector<NodeId> children_;
  // It exists only on nodes that have both a parent and children.
  std::optional<Reducer> reducer_;
  // Parts whose sum has not come back yet. They are kept only if the parent is not the leader.
  std::vector<ReducePart> unanswered_;
  bool parent_is_leader_ = true;
  std::optional<Bytes> latest_sum_;  // the `body` of the last pass_down(), for resending
};

}  // namespace hemiola
