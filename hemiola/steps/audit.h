// Has all nodes compute the same micro-batch, and compares their gradients. It runs on the leader.
//
// A single difference proves nothing, because a program may have randomness of its own, and kernels
// need not be deterministic. So the nodes that differ compute the micro-batch again and again:
//
// - If two of them contradict themselves, it is the program that is not repeatable.
// - If nodes that should round alike differ kRoundsToConvict times before that, the jury votes.
//   Randomness that strikes all nodes alike gets so far with a chance of about 2^-19.
// - Between all others, a large distance only causes a warning.
#pragma once

#include <cstdint>
#include <set>

#include "hemiola/steps/jury.h"

namespace hemiola::steps {

class Audit {
 public:
  static constexpr uint32_t kRoundsToConvict = 20;
  static constexpr uint32_t kRoundsToAcquit = 32;  // in a row, without a large distance

  // Asks all nodes. Their models must be equal, and `jury` must outlive this.
  Audit(Jury& jury, uint64_t step, uint32_t index, Outbox& out);

  void on_answer(NodeId node, ResultDigest digest, Outbox& out);

  bool is_in_first_round() const { return round_ == 1; }
  // It stays open after a verdict, so the step is not committed in this generation.
  bool is_open() const { return is_open_; }
  // Whether further audits can be expected to tell anything new.
  bool was_useful() const { return was_useful_; }

 private:
  void ask(const std::set<NodeId>& nodes, Outbox& out);
  std::set<NodeId> parties_of_repeatable_classes() const;
  void end_round(Outbox& out);
  bool contradict(NodeId a, NodeId b) const;
  bool are_far(NodeId a, NodeId b) const { return are_far_apart(latest_.at(a), latest_.at(b)); }
  void close_without_verdict(Outbox& out);

  Jury& jury_;
  const uint64_t step_;
  const uint32_t index_;
  bool is_open_ = true, was_useful_ = true;
  uint32_t round_ = 0, rounds_in_dispute_ = 0, calm_rounds_ = 0;
  std::set<NodeId> awaited_;
  std::set<NodeId> parties_;  // they differed in the first round
  ResultDigests latest_;
  // The nodes that have contradicted themselves, and those that have done so by a large distance.
  std::set<NodeId> unrepeatable_, erratic_;
};

}  // namespace hemiola::steps
