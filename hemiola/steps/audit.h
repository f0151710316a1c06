// Has all nodes compute the same micro-batch, and compares their gradients. It runs on the leader.
//
// A small difference only ends the promise of equal bits. A large one proves nothing by itself, so
// the nodes that have it go on:
//
// 1. They compute other micro-batches. Rounding can move a single gradient far, such as a tiny one
//    of examples that are learnt already, but a fault moves the others too.
// 2. They repeat the first one, because a program may have randomness of its own. If two machines
//    contradict themselves, it has. If the nodes differ kRoundsToConvict times before that, the
//    jury votes. Randomness that strikes all nodes alike gets so far with a chance of about 2^-19.
//
// Nodes of different rounding classes may draw other random numbers, and so only get a warning.
// Those whose models have drifted apart are judged only after a repair, in another audit.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "hemiola/steps/jury.h"

namespace hemiola::steps {

class Audit {
 public:
  static constexpr uint32_t kOtherMicroBatches = 7;  // at most
  static constexpr uint32_t kRoundsToConvict = 20;
  static constexpr uint32_t kRoundsToAcquit = 32;  // in a row, without a large distance

  // Asks the nodes in `models`, which has a hash of each one's model. `jury` must outlive this.
  Audit(Jury& jury, std::map<NodeId, uint64_t> models, uint64_t step, uint32_t micro_batches,
        Outbox& out);

  void on_answer(NodeId node, ResultDigest digest, Outbox& out);

  uint32_t rounds() const { return round_; }  // that have begun
  // It stays open after a verdict, so the step is not committed in this generation.
  bool is_open() const { return is_open_; }
  // Whether further audits can be expected to tell anything new.
  bool was_useful() const { return was_useful_; }
  bool needs_equal_models() const { return needs_equal_models_; }

 private:
  void ask(const std::set<NodeId>& nodes, Outbox& out);
  bool is_round_of_other_micro_batch() const { return round_ > 1 && round_ <= 1 + other_rounds_; }
  void end_round(Outbox& out);
  void end_repetition(Outbox& out);
  bool are_far(NodeId a, NodeId b) const;
  bool would_contradict(NodeId a, NodeId b) const;  // if their models were equal
  bool contradict(NodeId a, NodeId b) const {
    return models_.at(a) == models_.at(b) && would_contradict(a, b);
  }
  void add_other_micro_batch();
  bool has_random_program(NodeId node) const;
  void close_without_verdict(Outbox& out);
  std::optional<NodeId> warn_of_large_distances(Outbox& out);  // returns one of these nodes

  Jury& jury_;
  const std::map<NodeId, uint64_t> models_;
  const uint64_t step_;
  const uint32_t micro_batches_;
  bool is_open_ = true, was_useful_ = true, needs_equal_models_ = false;
  uint32_t round_ = 0, other_rounds_ = 0, rounds_in_dispute_ = 0, calm_rounds_ = 0;
  std::set<NodeId> awaited_;
  std::set<NodeId> parties_;            // they were far apart in the first round
  ResultDigests latest_;                // of the first micro-batch
  ResultDigests of_other_, of_others_;  // of the current other micro-batch, and of all together
  std::map<NodeId, uint64_t> first_hashes_;
  std::set<NodeId> erratic_;  // they have been far from their own previous result
};

}  // namespace hemiola::steps
