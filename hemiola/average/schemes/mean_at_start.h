// The mean of all replicas at the start of a generation, which gives new nodes a model and saves
// the progress of leaving ones. Borrowed replicas use mean_in_place.h instead.
//
// If the scheme keeps replicas equal, all nodes take the mean, and any outer momentum is averaged
// too. Otherwise only new nodes take it, and if a node leaves, the remaining replicas are shifted
// so that the overall mean does not change.
#pragma once

#include <span>
#include <vector>

#include "hemiola/average/replicas/replica.h"
#include "hemiola/average/schemes/reduction.h"

namespace hemiola {

class MeanAtStart {
 public:
  // `replicas` must outlive this object.
  explicit MeanAtStart(ReplicaSet& replicas);

  // Both methods return true once the mean is complete.
  bool begin(Outbox& out);
  bool on_message(const Envelope& message, Outbox& out) {
    return reduction_.on_message(message, out);
  }

  // REQUIRES: the mean is complete.
  std::span<const float> mean() const { return std::span(sum_).first(values()); }
  // On a node that stays: sets the replicas to the values with which training continues.
  void apply_to_replicas();

 private:
  size_t values() const { return replicas_.layout().values(); }
  bool shifts_replicas() const;
  bool averages_momentum() const { return replicas_.options().rule.has_outer_optimizer(); }
  template <class F>
  void each_replica(F&& f);

  ReplicaSet& replicas_;
  const bool keeps_replicas_equal_;
  // The sum of the replicas, and later their mean. If shifts_replicas(), it is followed by the sum
  // of the remaining replicas and their count; if averages_momentum(), by the sum of the momentum.
  std::vector<float> sum_;
  Reduction reduction_;
};

}  // namespace hemiola
