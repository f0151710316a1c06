// A deliberately wrong method of model averaging, which tests switch on (with
// AverageSabotage::fastest_only) to show that their checks catch it. The workers are the vertices
// of a communication graph. After a step, each worker averages with the neighbour whose replica
// (copy of the model) is the next to arrive, but the averaging is one-sided: it changes only the
// worker's own replica. The replicas converge, but their common value is not the mean of the
// original ones.
#pragma once

#include <string>

#include "hemiola/average/graphs/graph.h"
#include "hemiola/average/replicas/strategy.h"

namespace hemiola {

// Strategy is the interface of all averaging methods, and a ReplicaGroup holds the replicas of this
// node's workers. The methods append the messages that they send to `out`.
class FastestOnly final : public Strategy {
 public:
  explicit FastestOnly(ReplicaGroup& replica_group);

  // The worker has finished a step. It sends its replica to all neighbours and waits for one of
  // theirs.
  void stepped(WorkerId worker, Instant now, Outbox& out) override;
  // The worker has run out of data in this epoch. This does nothing.
  void became_idle(WorkerId worker, Instant now, Outbox& out) override;
  void on_message(const Envelope& message, Instant now, Outbox& out) override;
  // Whom a blocked worker waits for, in words.
  std::string waits_for(WorkerId) const override { return "any neighbour"; }

 private:
  // Sends the replica of `from`. A worker that receives a replica while it is not waiting replies
  // with its own. `is_answer` marks such a reply, which is not replied to again.
  void send(WorkerId from, WorkerId to, bool is_answer, Outbox& out);

  const Graph graph_;
};

}  // namespace hemiola
