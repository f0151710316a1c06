// An all-reduce of a few numbers over all workers, along a tree of the nodes. Such sums also serve
// as barriers. Successive sums are numbered, and each is called a *round*.
//
// If every worker sent its contribution to the *leader*, the node that coordinates the job, the
// leader would handle two messages for each worker. Instead a node with children, of which it has
// up to kFanOut, adds up their contributions (*parts*) and those of its own workers, and sends one
// part to its parent. A node without children sends each worker's part to its parent separately.
// The leader is the root. It adds up the parts that reach it (work_coordinator.h), and the sum then
// travels back down.
//
// A subtree consists of nodes that are consecutive in the *membership* (the ordered list of the
// job's nodes, or *members*), the first of which is its root. With 256 nodes, the leader's children
// are at positions 1, 32, 64, ..., and no node is more than three links away. If there are at most
// kFanOut other nodes, all are children of the leader. The tree depends only on the number of
// nodes, and the order of the additions only on the numbers of nodes and workers.
//
// Messages are lost when a link (the connection between two nodes) breaks. A broken link of the
// leader leads to a new membership, under which the workers contribute again. When any other link
// is restored, the child resends the parts for which it has not received the sum yet, and the
// parent resends the latest sum.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/cluster/reducer.h"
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

// What one node does in the tree. Each new membership needs a new object. Its methods put the
// messages to send into `out`.
class SumTree {
 public:
  // A node that is not a member is outside of the tree.
  SumTree(NodeId self, const Membership& membership);

  NodeId parent() const { return parent_; }
  // Whether `from` is a child of this node, and `part` is from workers of this node's subtree. It
  // is always false on the leader, where work_coordinator.h takes the parts.
  bool expects(NodeId from, const ReducePart& part) const;

  // Takes the part of one of this node's workers, or of a child. Returns why it is invalid, or an
  // empty string.
  [[nodiscard]] std::string add(ReducePart part, Instant now, Outbox& out);
  // Passes on the result of a round, which has come from the parent. `body` is the encoded message
  // with that result (a ReduceSum).
  void pass_down(uint32_t round, const Bytes& body, Outbox& out);
  void on_link_restored(NodeId peer, Outbox& out);

 private:
  NodeId parent_;
  std::vector<NodeId> children_;
  // Adds up the parts. It exists only on nodes that have both a parent and children.
  std::optional<Reducer> reducer_;
  // Parts whose sum has not come back yet. They are kept only if the parent is not the leader.
  std::vector<ReducePart> unanswered_;
  bool parent_is_leader_ = true;
  std::optional<Bytes> latest_sum_;  // the `body` of the last pass_down(), for resending
};

}  // namespace hemiola
