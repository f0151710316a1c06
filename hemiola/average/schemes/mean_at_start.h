// The mean of all replicas when the view has changed, before any worker continues; see machine.h.
//
// Replicas of leaving nodes count too. Under rules that let replicas differ, the mean must then not
// change: each replica that stays is shifted by the difference between the mean of all and the mean
// of those that stay. Momentum that a rule hands on is averaged as well.
#pragma once

#include <span>
#include <vector>

#include "hemiola/average/replicas/replica.h"
#include "hemiola/average/schemes/reduction.h"

namespace hemiola {

class MeanAtStart {
 public:
  // `replicas`: of a node that stays or leaves; outlives this.
  explicit MeanAtStart(ReplicaSet& replicas);

  static constexpr uint32_t kLane = 2;  // of its messages part and total

  // These return true once the mean is complete.
  bool begin(Outbox& out);
  bool on_message(const Envelope& message, Outbox& out) {
    return reduction_.on_message(message, out);
  }

  // REQUIRES: the mean is complete.
  std::span<const float> mean() const { return std::span(sum_).first(values()); }
  // On a node that stays: sets its replicas to what they start the next view with.
  void give_to_replicas();

 private:
  size_t values() const { return replicas_.layout().values(); }
  bool keeps_mean() const;
  bool carries() const { return carries_over(replicas_.options().rule); }
  template <class F>
  void each_replica(F&& f);

  ReplicaSet& replicas_;
  const bool all_alike_;
  // The sum, later the mean. Behind it, if keeps_mean(): that of the replicas that stay, and their
  // share of the weight; if carries(): that of the momentum.
  std::vector<float> sum_;
  Reduction reduction_;
};

}  // namespace hemiola
