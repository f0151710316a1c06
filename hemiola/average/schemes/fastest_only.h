// A deliberate defect (AverageSabotage::fastest_only), so that tests can show that they catch it:
// each worker averages with the neighbour whose replica (copy of the model) arrived first, and that
// neighbour does not average with it. All replicas become equal, but their common value is not the
// mean of the original ones.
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
  void send(WorkerId from, WorkerId to, bool is_answer, Outbox& out);

  const Graph graph_;
};

}  // namespace hemiola
