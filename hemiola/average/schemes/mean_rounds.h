// The synchronous schemes allreduce, local(H) and outer(H).
//
// After every H steps (1 for allreduce) all workers replace their replicas (their copies of the
// model) by the exact mean, which is called a *round*. A node first sums the replicas of its own
// workers and then takes part in an all-reduce (reduction.h). After a round all replicas are
// bitwise equal, also with a codec (lossy compression).
//
// outer(H) treats the mean change since the last round as a gradient for Nesterov momentum
// (Douillard et al., DiLoCo, 2023). With rate 1 and no momentum it equals local(H). With a codec,
// the nodes average changes rather than values under all three schemes.
#pragma once

#include <string>
#include <vector>

#include "hemiola/average/replicas/strategy.h"
#include "hemiola/average/schemes/reduction.h"

namespace hemiola {

// Runs the scheme for the workers of one node, whose replicas are in `replica_group`. A worker is
// *idle* when it has run out of work.
class MeanRounds final : public Strategy {
 public:
  explicit MeanRounds(ReplicaGroup& replica_group);

  bool needs_values(WorkerId worker) const override;
  void stepped(WorkerId worker, Instant now, Outbox& out) override;
  void became_idle(WorkerId worker, Instant now, Outbox& out) override;
  void on_message(const Envelope& message, Instant now, Outbox& out) override;
  // Messages of the last all-reduce may still be in flight when all workers are known to have run
  // out of work.
  bool all_exchanges_complete() const override {
    return !reduction_.busy() && !reduction_.wanted();
  }
  std::string waits_for(WorkerId worker) const override;
  void prepare_handover() override;
  void state(StateFields& fields) override;

 private:
  uint32_t& steps(WorkerId worker) {
    return steps_[worker.value - replica_group_.local()[0].value];
  }
  void try_round(Outbox& out);
  // Sets part_ from the replicas of these workers.
  void gather(std::span<const WorkerId> parts);
  void end_round(Outbox& out);
  // Applies the outer optimiser to the mean change.
  void step_outside(std::span<float> change);

  std::unique_ptr<const Codec> codec_;  // nullptr: none
  Reduction reduction_;
  std::vector<uint32_t> steps_;   // by local worker, since the last round
  std::vector<WorkerId> due_;     // workers that wait for the round
  std::vector<float> sum_;        // of the local workers' replicas, or of their changes
  std::span<float> part_;         // this node's contribution to the current all-reduce
  std::vector<float> reference_;  // the last mean, if changes are averaged
  std::span<float> momentum_;     // of the outer optimiser
};

}  // namespace hemiola
