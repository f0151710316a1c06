// The exact mean of replicas that are borrowed from the user's program (replicas/replica.h).
//
// The program evaluates and saves the model in its own arrays, so the mean replaces the replicas,
// and training continues from it. With one worker in a node, the all-reduce runs directly on that
// worker's values, and needs no memory beyond its window of chunks.
//
// Two more vectors are averaged at the same time, each by an all-reduce of its own: the replicas'
// statistics, and after a change of the set of nodes the momentum of the outer optimiser, which a
// new node lacks.
#pragma once

#include <span>
#include <vector>

#include "hemiola/average/replicas/calls.h"
#include "hemiola/average/replicas/replica.h"
#include "hemiola/average/schemes/reduction.h"

namespace hemiola {

class MeanInPlace {
 public:
  // What one worker of this node brings to the mean. It is blocked until the mean is complete.
  struct Part {
    Replica* replica = nullptr;
    bool has_model = true;  // otherwise it only receives the mean
  };

  // `replicas` must outlive this object.
  MeanInPlace(ReplicaSet& replicas, bool membership_changed);

  static bool uses(uint32_t lane) {
    return lane == kLaneOfMean || lane == kLaneOfStatistics || lane == kLaneOfOuterMomentum;
  }

  // Both return true once the mean is in the rows of all parts. `are_equal` says that the rows of
  // all workers of the job are equal already.
  bool begin(std::vector<Part> parts, bool are_equal, Outbox& out);
  bool on_message(uint32_t lane, const Envelope& message, Outbox& out);
  // The set of nodes changes, so a mean that has begun will not be completed.
  void abandon();

 private:
  void begin_values(Outbox& out);
  void begin_statistics(Outbox& out);
  void begin_momentum(Outbox& out);
  bool try_to_finish();

  ReplicaSet& replicas_;
  bool momentum_is_due_;
  bool had_momentum_ = false;  // when the mean of the momentum began
  Reduction of_values_, of_statistics_, of_momentum_;

  std::vector<Part> parts_;  // empty between two means
  bool are_equal_ = false;
  std::vector<float> sum_;  // of the values, if the node has several workers
  std::vector<float> statistics_;
};

}  // namespace hemiola
