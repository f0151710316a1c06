// The exact mean of borrowed replicas. It is written into the rows, which the program evaluates and
// saves, and training continues from it. With one worker in a node, it needs no memory beyond the
// messages in flight.
//
// The statistics have an all-reduce of their own. So has the outer momentum, but only if a
// membership change has interrupted a round, or a new node lacks it.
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

  // `replicas` must outlive this object.
  explicit MeanInPlace(ReplicaSet& replicas);

  static bool uses(uint32_t lane) {
    return lane == kLaneOfMean || lane == kLaneOfStatistics || lane == kLaneOfOuterMomentum;
  }

  // begin() and on_message() return true once the mean is in the rows of all `parts`.
  bool begin(std::vector<Part> parts, const MeanCall& call, Outbox& out);
  bool on_message(uint32_t lane, const Envelope& message, Outbox& out);
  // Call this when the membership changes. A mean that has begun will not be completed.
  void abandon();

 private:
  void begin_values(Outbox& out);
  void begin_statistics(Outbox& out);
  void begin_momentum(Outbox& out);
  bool try_to_finish();

  ReplicaSet& replicas_;
  // Whether this node had a momentum of its own when the all-reduce of the momentum began.
  bool had_momentum_ = false;
  Reduction values_reduction_, statistics_reduction_, momentum_reduction_;

  std::vector<Part> parts_;  // empty between two means
  bool are_equal_ = false;
  std::vector<float> sum_;  // the sum of the values of this node's workers, if there are several
  // The mean statistics of this node's workers, which the all-reduce replaces by those of the job.
  std::vector<float> statistics_;
};

}  // namespace hemiola
