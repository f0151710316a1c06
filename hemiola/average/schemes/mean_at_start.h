// The mean of all replicas (the workers' copies of the model), which is computed whenever the set
// of nodes has changed, before any worker continues.
//
// Nodes that have just joined need a model, and the progress of nodes that leave should not be
// lost. All nodes, including those that leave, therefore run one all-reduce. New nodes take the
// mean. What the other nodes do depends on the *scheme*, the method by which workers synchronise.
// They take the mean too if averaging always makes all replicas equal, as in local SGD. They also
// take it under the schemes `outer` and `diloco`, which apply the replicas' mean change with a
// second, *outer* optimiser, as in DiLoCo. The momentum of that optimiser is averaged as well.
//
// Under the other schemes, such as gossip, the replicas keep their differences. If a node leaves,
// each remaining replica is shifted by the mean of all replicas minus the mean of the remaining
// ones, so that the overall mean does not change.
//
// This class is for replicas whose memory Hemiola owns. If the user's training program owns that
// memory, the replicas are averaged by mean_in_place.h instead.
#pragma once

#include <span>
#include <vector>

#include "hemiola/average/replicas/replica.h"
#include "hemiola/average/schemes/reduction.h"

namespace hemiola {

class MeanAtStart {
 public:
  // `replicas` are those of this node's workers, whether the node stays or leaves, and must outlive
  // this object.
  explicit MeanAtStart(ReplicaSet& replicas);

  // Both methods append their outgoing messages to `out`, and return true once the mean is
  // complete.
  bool begin(Outbox& out);
  bool on_message(const Envelope& message, Outbox& out) {
    return reduction_.on_message(message, out);
  }

  // REQUIRES: the mean is complete.
  std::span<const float> mean() const { return std::span(sum_).first(values()); }
  // On a node that stays: sets the replicas to the values with which training continues.
  void apply_to_replicas();

 private:
  size_t values() const { return replicas_.layout().values(); }  // parameters in a replica
  // Whether the remaining replicas must be shifted, because they differ and a node leaves.
  bool shifts_replicas() const;
  bool averages_momentum() const { return replicas_.options().rule.has_outer_optimizer(); }
  template <class F>
  void each_replica(F&& f);

  ReplicaSet& replicas_;
  const bool keeps_replicas_equal_;  // the scheme lets every replica continue from the mean
  // The sum of the replicas, and later their mean. If shifts_replicas(), it is followed by the sum
  // of the remaining replicas and their count; if averages_momentum(), by the sum of the momentum.
  std::vector<float> sum_;
  Reduction reduction_;  // the all-reduce of sum_
};

}  // namespace hemiola
