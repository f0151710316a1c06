#include "hemiola/steps/audit.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "hemiola/steps/messages.h"

namespace hemiola::steps {

Audit::Audit(Jury& jury, uint64_t step, uint32_t index, Outbox& out)
    : jury_(jury), step_(step), index_(index) {
  std::set<NodeId> all;
  for (NodeId node{0}; node.value < jury.nodes(); ++node.value) all.insert(node);
  ask(all, out);
}

void Audit::ask(const std::set<NodeId>& nodes, Outbox& out) {
  awaited_ = nodes;
  const Bytes request = encode(AuditRequest{index_, ++round_ == 1});
  for (const NodeId node : nodes) out.send(node, Kind::audit_request, request);
}

void Audit::on_answer(NodeId node, ResultDigest digest, Outbox& out) {
  require_well_formed(awaited_.erase(node) == 1);
  if (const auto before = latest_.find(node); before != latest_.end()) {
    if (before->second.hash != digest.hash) unrepeatable_.insert(node);
    if (are_far_apart(before->second, digest)) erratic_.insert(node);
  }
  latest_[node] = std::move(digest);
  if (awaited_.empty()) end_round(out);
}

bool Audit::contradict(NodeId a, NodeId b) const {
  const ResultDigest &of_a = latest_.at(a), &of_b = latest_.at(b);
  if (of_a.hash == of_b.hash || of_a.rounding != of_b.rounding) return false;
  const bool are_repeatable = !unrepeatable_.contains(a) && !unrepeatable_.contains(b);
  return are_far(a, b) || (are_repeatable && are_proven_alike(of_a, of_b));
}

// Nodes that round differently say nothing about whether a class is repeatable.
std::set<NodeId> Audit::parties_of_repeatable_classes() const {
  std::map<uint64_t, std::set<NodeId>> classes;
  for (const NodeId node : parties_) classes[latest_.at(node).rounding].insert(node);
  std::set<NodeId> found;
  for (const auto& [rounding, nodes] : classes) {
    std::set<NodeId> unrepeatable;
    std::ranges::set_intersection(nodes, unrepeatable_,
                                  std::inserter(unrepeatable, unrepeatable.end()));
    if (jury_.votes_of(unrepeatable, nodes) < 2) found.insert(nodes.begin(), nodes.end());
  }
  return found;
}

void Audit::end_round(Outbox& out) {
  const auto contradict = std::bind_front(&Audit::contradict, this);
  if (is_in_first_round()) {
    parties_ = Jury::parties(latest_,
                             [&](NodeId a, NodeId b) { return contradict(a, b) || are_far(a, b); });
    is_open_ = !parties_.empty();
    if (is_open_) ask(parties_, out);
    return;
  }
  const std::set<NodeId> judged = parties_of_repeatable_classes();
  const auto verdict = jury_.vote(
      latest_,
      [&](NodeId a, NodeId b) {
        return judged.contains(a) && judged.contains(b) && contradict(a, b);
      },
      unrepeatable_);
  calm_rounds_ = verdict ? 0 : calm_rounds_ + 1;
  if (verdict && ++rounds_in_dispute_ == kRoundsToConvict) {
    was_useful_ = false;
    is_open_ =
        jury_.announce(*verdict, latest_, fmt::format("gradient in step {}", step_ + 1), out);
    return;
  }
  // A fault may come and go.
  const bool may_recur = calm_rounds_ < kRoundsToAcquit &&
                         jury_.votes_of(erratic_, parties_) == 1 &&
                         judged.contains(*erratic_.begin());
  if (verdict || may_recur) return ask(parties_, out);
  close_without_verdict(out);
}

void Audit::close_without_verdict(Outbox& out) {
  is_open_ = false;
  if (jury_.votes_of(erratic_, parties_) > 1) {
    was_useful_ = false;
    return out.log(
        Level::warning,
        "a micro-batch has another gradient each time that it is computed, so the result "
        "depends on the nodes, and they cannot check each other; to change that, draw "
        "all random numbers from the global generators");
  }
  if (!erratic_.empty()) {
    const NodeId node = *erratic_.begin();
    return jury_.warn_of(
        node,
        fmt::format("{} got different gradients for the same micro-batch in step {}; unless the "
                    "script has a random generator of its own, that machine may be faulty",
                    jury_.name_of(node), step_ + 1),
        out);
  }
  const auto guess = jury_.vote(latest_, std::bind_front(&Audit::are_far, this));
  if (!guess) return;
  for (const NodeId node : guess->losers) {
    jury_.warn_of(node,
                  fmt::format("the gradient of {} in step {} is far from that of {}; unless they "
                              "draw different random numbers, as for dropout on different devices, "
                              "one of them has other data or computes wrongly",
                              jury_.name_of(node), step_ + 1, jury_.name_of(guess->winner)),
                  out);
  }
}

}  // namespace hemiola::steps
