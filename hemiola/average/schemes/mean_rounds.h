// Three synchronous *schemes*, that is, methods by which workers average their models: allreduce,
// local(H), which is local SGD, and outer(H), which is local SGD with a second, *outer* optimiser.
//
// After every H steps (1 for allreduce) all workers replace their replicas (their copies of the
// model) by the exact mean of all replicas. One such exchange is called a *round*. A node first
// sums the replicas of its own workers and then takes part in an all-reduce (reduction.h). After a
// round all replicas are bitwise equal, also with a codec (lossy compression).
//
// outer(H) treats the mean change since the last round as a gradient for Nesterov momentum
// (Douillard et al., DiLoCo, 2023). With an outer learning rate of 1 and no momentum it equals
// local(H). With a codec, all three schemes average the changes since the last round rather than
// the parameters themselves.
#pragma once

#include <string>
#include <vector>

#include "hemiola/average/replicas/strategy.h"
#include "hemiola/average/schemes/reduction.h"

namespace hemiola {

// Runs the scheme for the workers of one node, whose replicas are in `replica_group`. A worker is
// *idle* when it has run out of training data in this epoch. If it has also taken no step since the
// last round, its replica counts in the mean only with the option `idle_workers_count`. The methods
// add the messages that they send to `out`.
class MeanRounds final : public Strategy {
 public:
  explicit MeanRounds(ReplicaGroup& replica_group);

  // Whether the step that the worker has just finished is its H-th since the last round, so that
  // its replica is needed.
  bool needs_values(WorkerId worker) const override;
  // The worker has finished a step. After its H-th step it waits for a round, and otherwise it
  // continues at once.
  void stepped(WorkerId worker, Instant now, Outbox& out) override;
  void became_idle(WorkerId worker, Instant now, Outbox& out) override;
  void on_message(const Envelope& message, Instant now, Outbox& out) override;
  // False while an all-reduce is running here, or another node has begun one. This must be checked
  // because messages of the last all-reduce may still be in flight when all workers are idle.
  bool all_exchanges_complete() const override {
    return !reduction_.busy() && !reduction_.begun_by_others();
  }
  // Whom the worker waits for, as text for a warning: "node 2" or "worker 3".
  std::string waits_for(WorkerId worker) const override;
  // Called before the set of nodes changes. Adds to the replicas what the codec has omitted and
  // would have sent later (error feedback), so that it is not lost.
  void prepare_handover() override;
  // Lists the state that a checkpoint must hold besides the replicas, such as the momentum.
  void state(StateFields& fields) override;

 private:
  // Returns the worker's entry in steps_. ReplicaGroup::local() lists this node's workers in order.
  uint32_t& steps(WorkerId worker) {
    return steps_[worker.value - replica_group_.local()[0].value];
  }
  // Joins a round if no worker of this node is computing, and either one of them waits for the
  // round or another node has begun it.
  void try_round(Outbox& out);
  // Sets part_ from the replicas of these workers.
  void gather(std::span<const WorkerId> parts);
  void end_round(Outbox& out);
  // Adds the mean change to reference_, through the outer optimiser if there is one, and overwrites
  // `change` with the resulting model.
  void apply_outer_optimizer(std::span<float> change);

  std::unique_ptr<const Codec> codec_;  // nullptr: none
  Reduction reduction_;                 // runs the all-reduce between the nodes
  std::vector<uint32_t> steps_;         // steps since the last round, for each worker of this node
  std::vector<WorkerId> waiting_workers_;  // for the next round
  std::vector<float> sum_;                 // of the local workers' replicas, or of their changes
  std::span<float> part_;                  // this node's contribution to the current all-reduce
  std::vector<float> reference_;  // the model after the last round, if changes are averaged
  std::span<float> momentum_;     // of the outer optimiser
};

}  // namespace hemiola
