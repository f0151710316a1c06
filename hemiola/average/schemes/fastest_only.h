// The negative control AverageSabotage::fastest_only. After a step, each worker averages
// one-sidedly with the neighbour whose replica arrives next. The replicas converge, but not to
// their mean.
#pragma once

#include <string>

#include "hemiola/average/graphs/graph.h"
#include "hemiola/average/replicas/strategy.h"

namespace hemiola {

class FastestOnly final : public Strategy {
 public:
  explicit FastestOnly(ReplicaGroup& replica_group);

  void stepped(WorkerId worker, Instant now, Outbox& out) override;
  void became_idle(WorkerId worker, Instant now, Outbox& out) override;
  void on_message(const Envelope& message, Instant now, Outbox& out) override;
  std::string waits_for(WorkerId) const override { return "any neighbour"; }

 private:
  // A receiver that is not waiting replies with its own replica, unless `is_answer` is set.
  void send(WorkerId from, WorkerId to, bool is_answer, Outbox& out);

  const Graph graph_;
};

}  // namespace hemiola
