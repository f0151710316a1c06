// The averaging state machine of a node that leaves the job gracefully. It is used when each worker
// trains a *replica*, which is its own copy of the whole model, and the workers synchronise by
// averaging their replicas. It is not used if the replicas are arrays of the user's program, which
// may be using them; a leaving node's replicas are then left out of the mean.
//
// A leaving node no longer trains, but its progress should not be lost. Whenever the set of nodes
// has changed, the nodes compute the mean of all replicas, and the leaving node contributes its
// replicas to that mean (schemes/mean_at_start.h).
#pragma once

#include "hemiola/average/schemes/mean_at_start.h"
#include "hemiola/core/streams.h"

namespace hemiola {

class AverageLeaver : public StateMachine {
 public:
  // `replicas` are those of this node's workers, and must outlive this object.
  // replicas.place() says which nodes the job has, and which of them this one is.
  // REQUIRES: this node is leaving, that is, replicas.place().leaves() is true.
  explicit AverageLeaver(ReplicaSet& replicas)
      : self_(replicas.place().self),
        streams_(replicas.place().participants(), 0, Kind::average_acked),
        mean_(replicas) {}

  // Handles an event, and adds the resulting messages to `out`. When this node has the mean, it
  // adds the event StateReady to `out`, which tells the protocol that manages the set of nodes that
  // the replicas have been handed over. This object must keep running until all nodes have the
  // mean, because they may need retransmissions.
  void on(Event& event, Instant now, Outbox& out) override;

 private:
  const NodeId self_;
  // Delivers messages reliably and in order, between all remaining and leaving nodes, whose number
  // is participants(). In its initialiser above, 0 is the number of messages exchanged so far, and
  // Kind::average_acked is the message type of its acknowledgements.
  Streams streams_;
  MeanAtStart mean_;  // this node's part in computing the mean of all replicas
};

}  // namespace hemiola
