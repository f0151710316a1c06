// Computes the exact mean of the *replicas* (copies of the model) of all workers of a job, where
// each replica consists of arrays that belong to the user's training program. These arrays are
// called the replica's *rows*. For the all-reduce, the same parameters are laid out as one flat
// vector, the replica's *values*. replicas/replica.h describes both layouts.
//
// The mean is written into the rows, because the program reads those when it evaluates or saves the
// model. Training then continues from the mean. With one worker in a node, the all-reduce runs
// directly on that worker's values, and needs no memory beyond the messages in flight, whose size
// reduction.h limits.
//
// Two more vectors are averaged at the same time, each by an all-reduce of its own. The first has
// the replicas' *statistics*, which are untrained state such as the running variance of batch
// normalisation. The second is the momentum of the *outer optimiser*, with which a method such as
// DiLoCo applies the mean of the workers' parameter changes to the model. The momentum is averaged
// only after a change of the set of nodes, because a new node lacks it.
#pragma once

#include <span>
#include <vector>

#include "hemiola/average/replicas/calls.h"
#include "hemiola/average/replicas/replica.h"
#include "hemiola/average/schemes/reduction.h"

namespace hemiola {

class MeanInPlace {
 public:
  // The contribution of one worker of this node. The worker is blocked until the mean is complete.
  struct Part {
    Replica* replica = nullptr;
    bool has_model = true;  // false for a worker that has just joined: it only receives the mean
  };

  // `replicas` are those of this node, and must outlive this object. `membership_changed` says that
  // the set of nodes has just changed, so that the first mean includes the momentum.
  MeanInPlace(ReplicaSet& replicas, bool membership_changed);

  // A *lane* is a number in each message that tells concurrent all-reduces apart. Returns whether
  // `lane` belongs to one of the three all-reduces above.
  static bool uses(uint32_t lane) {
    return lane == kLaneOfMean || lane == kLaneOfStatistics || lane == kLaneOfOuterMomentum;
  }

  // begin() and on_message() return true once the mean is in the rows of each replica in `parts`.
  // `are_equal` says that the rows of all workers of the job are equal already, so that values and
  // statistics are not averaged. The messages to send are appended to `out`.
  bool begin(std::vector<Part> parts, bool are_equal, Outbox& out);
  bool on_message(uint32_t lane, const Envelope& message, Outbox& out);
  // Call this when the set of nodes changes. A mean that has begun will not be completed.
  void abandon();

 private:
  void begin_values(Outbox& out);
  void begin_statistics(Outbox& out);
  void begin_momentum(Outbox& out);
  bool try_to_finish();

  ReplicaSet& replicas_;
  bool momentum_is_due_;  // the next mean must include the momentum
  // Whether this node had a momentum of its own when the all-reduce of the momentum began.
  bool had_momentum_ = false;
  // The three all-reduces.
  Reduction values_reduction_, statistics_reduction_, momentum_reduction_;

  std::vector<Part> parts_;  // empty between two means
  bool are_equal_ = false;
  std::vector<float> sum_;  // the sum of the values of this node's workers, if there are several
  // The mean statistics of this node's workers, which the all-reduce replaces by those of the job.
  std::vector<float> statistics_;
};

}  // namespace hemiola
