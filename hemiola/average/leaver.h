// The averaging state machine of a node that leaves the job gracefully. Under the averaging schemes
// each worker trains a *replica*, which is its own copy of the whole model.
//
// A leaving node no longer trains, but its progress should not be lost. It therefore contributes
// its replicas to the mean of all replicas that is computed when the set of nodes has changed
// (schemes/mean_at_start.h).
#pragma once

#include "hemiola/average/schemes/mean_at_start.h"
#include "hemiola/core/streams.h"

namespace hemiola {

class AverageLeaver : public StateMachine {
 public:
  // `replicas` must outlive this object. REQUIRES: replicas.place().leaves().
  explicit AverageLeaver(ReplicaSet& replicas)
      : self_(replicas.place().self),
        streams_(replicas.place().parties(), 0, Kind::average_acked),
        mean_(replicas) {}

  // Emits StateReady when this node has the mean, which tells the protocol that manages the set of
  // nodes that the replicas are handed over. This object must keep running until all nodes have the
  // mean, because they may need retransmissions.
  void on(Event& event, Instant now, Outbox& out) override;

 private:
  const NodeId self_;
  // Delivers messages reliably and in order.
  Streams streams_;
  MeanAtStart mean_;
};

}  // namespace hemiola
