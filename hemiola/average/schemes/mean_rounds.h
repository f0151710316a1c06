// allreduce, local(H) and outer(H). Every H steps, all replicas become their mean, bit-identical
// even with a codec. outer(H) applies the mean change with Nesterov momentum (Douillard et al.,
// 2023). With a codec, all three average the changes since the last round rather than the values.
#pragma once

#include <string>
#include <vector>

#include "hemiola/average/replicas/strategy.h"
#include "hemiola/average/schemes/reduction.h"

namespace hemiola {

class MeanRounds final : public Strategy {
 public:
  explicit MeanRounds(ReplicaGroup& replica_group);

  bool needs_values(WorkerId worker) const override;
  void stepped(WorkerId worker, Instant now, Outbox& out) override;
  void became_idle(WorkerId worker, Instant now, Outbox& out) override;
  void on_message(const Envelope& message, Instant now, Outbox& out) override;
  // Messages of the last all-reduce may still be in flight when all workers are idle.
  bool all_exchanges_complete() const override {
    return !reduction_.busy() && !reduction_.begun_by_others();
  }
  std::string waits_for(WorkerId worker) const override;
  void prepare_handover() override;
  void state(StateFields& fields) override;

 private:
  uint32_t& steps(WorkerId worker) {
    return steps_[worker.value - replica_group_.local()[0].value];
  }
  void try_round(Outbox& out);
  void gather(std::span<const WorkerId> parts);
  void end_round(Outbox& out);
  // Adds the mean change to reference_, through the outer optimiser if there is one, and overwrites
  // `change` with the resulting model.
  void apply_outer_optimizer(std::span<float> change);

  std::unique_ptr<const Codec> codec_;  // nullptr: none
  Reduction reduction_;
  std::vector<uint32_t> steps_;  // steps since the last round, for each worker of this node
  std::vector<WorkerId> waiting_workers_;  // for the next round
  std::vector<float> sum_;                 // of the local workers' replicas, or of their changes
  std::span<float> part_;                  // this node's contribution to the current all-reduce
  std::vector<float> reference_;  // the model after the last round, if changes are averaged
  std::span<float> momentum_;
};

}  // namespace hemiola
