// The averaging state machine of a node that leaves gracefully. It contributes the node's replicas
// to the mean at the start of the generation (schemes/mean_at_start.h). Borrowed replicas are left
// out, because the program may be using them.
#pragma once

#include "hemiola/average/schemes/mean_at_start.h"
#include "hemiola/core/streams.h"

namespace hemiola {

class AverageLeaver : public StateMachine {
 public:
  // `replicas` must outlive this object. REQUIRES: replicas.place().leaves().
  explicit AverageLeaver(ReplicaSet& replicas)
      : self_(replicas.place().self),
        streams_(replicas.place().participants(), 0, Kind::average_acked),
        mean_(replicas) {}

  // Notifies StateReady when this node has the mean. It must keep running until all nodes have the
  // mean, because they may need retransmissions.
  void on(Event& event, Instant now, Outbox& out) override;

 private:
  const NodeId self_;
  Streams streams_;
  MeanAtStart mean_;
};

}  // namespace hemiola
