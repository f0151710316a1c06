#include "hemiola/cluster/work/sum_tree.h"

#include <algorithm>
#include <utility>

namespace hemiola {

// Descends from the root into the subtree that contains the node.
TreePosition::TreePosition(uint32_t rank, uint32_t nodes) : subtree_end(nodes) {
  for (uint32_t root = 0;;) {
    const uint32_t below = subtree_end - root - 1, count = std::min(below, kFanOut);
    children.clear();
    for (uint32_t i = 0; i < count; ++i) children.push_back(root + 1 + i * below / count);
    if (root == rank) return;
    const auto next_child = std::ranges::upper_bound(children, rank);
    if (next_child != children.end()) subtree_end = *next_child;
    parent = std::exchange(root, *(next_child - 1));
  }
}

SumTree::SumTree(NodeId self, const Membership& membership) : parent_(self) {
  const auto rank = membership.rank_of(self);
  if (!rank) return;
  const std::vector<Member>& members = membership.members;
  const TreePosition position(*rank, membership.nodes());
  parent_ = members[position.parent].node;
  parent_is_leader_ = position.parent == 0;
  for (const uint32_t child : position.children) children_.push_back(members[child].node);
  if (*rank == 0 || children_.empty()) return;
  const Member& last = members[position.subtree_end - 1];
  const WorkerId first = members[*rank].first_worker;
  reducer_.emplace(last.first_worker.value + last.workers - first.value, first);
}

bool SumTree::expects(NodeId from, const ReducePart& part) const {
  return reducer_ && reducer_->covers(part) && std::ranges::count(children_, from) > 0;
}

std::string SumTree::add(ReducePart part, Outbox& out) {
  if (reducer_) {
    Reducer::Result result = reducer_->add(std::move(part));
    if (!result.sum) return result.error;
    part = std::move(*result.sum);
  }
  out.send(parent_, Kind::reduce_part, encode(part));
  if (!parent_is_leader_) unanswered_.push_back(std::move(part));
  return {};
}

void SumTree::pass_down(uint32_t round, const Bytes& body, Outbox& out) {
  std::erase_if(unanswered_, [&](const ReducePart& part) { return part.round <= round; });
  for (const NodeId child : children_) out.send(child, Kind::reduce_sum, body);
  if (reducer_) latest_sum_ = body;
}

void SumTree::on_link_restored(NodeId peer, Outbox& out) {
  if (latest_sum_ && std::ranges::count(children_, peer) > 0) {
    out.send(peer, Kind::reduce_sum, *latest_sum_);
  }
  if (peer != parent_) return;
  for (ReducePart& part : unanswered_) {
    part.resent = true;
    out.send(parent_, Kind::reduce_part, encode(part));
  }
}

}  // namespace hemiola
