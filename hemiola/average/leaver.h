// The average machine of a node that leaves. Its replicas still count in the others' mean.
#pragma once

#include "hemiola/average/schemes/mean_at_start.h"
#include "hemiola/core/streams.h"

namespace hemiola {

class AverageLeaver : public StateMachine {
 public:
  // `replicas` outlives the machine. REQUIRES: replicas.place().leaves().
  explicit AverageLeaver(ReplicaSet& replicas)
      : self_(replicas.place().self),
        streams_(replicas.place().parties(), 0, Kind::average_acked),
        mean_(replicas) {}

  // Tells StateReady when the mean is there. Until all nodes have it, they may need its messages.
  void on(Event& event, Instant now, Outbox& out) override;

 private:
  const NodeId self_;
  Streams streams_;
  MeanAtStart mean_;
};

}  // namespace hemiola
