// local: the workers of a node share one model, and several times an epoch the nodes merge what
// they have changed. The first node that has done its share of the examples begins, and the others
// join after the steps that they are in. So nobody waits for a slow node.
//
// A row's change is between the sum of all nodes' changes and their mean. Where a node has done
// little to a row, others' changes add to its own; where it has come near to what its examples
// want, each of the others has come there too. How near follows from AdaGrad's sum of squared
// gradients, which estimate the curvature: C = rate * sum / sqrt(sum before + sum) is how many
// times over all steps together would have closed the gap. For n nodes the changes count (1 + C /
// n) / (1 + C) each: 1 where C is small, 1 / n where it is large. AdaGrad's sums themselves add up.
// Without them, as under SGD, changes are averaged.
//
// After the first pass of a linear model AdaGrad's sums tell which rows are busy. If these are few,
// the others are merged only at the end of each pass.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "hemiola/average/replicas/strategy.h"
#include "hemiola/average/schemes/reduction.h"

namespace hemiola {

class Merging final : public Strategy {
 public:
  explicit Merging(Crew& crew);

  void stepped(WorkerId worker, Instant now, Outbox& out) override;
  void rested(WorkerId worker, Instant now, Outbox& out) override;
  double add_to(std::span<float> sum, WorkerId worker) override;
  void finish(std::span<float> mean, double weight) override;
  void on_message(const Envelope& message, Instant now, Outbox& out) override;
  bool all_settled() const override { return !rounds().busy() && !rounds().wanted(); }
  std::string waits_for(WorkerId worker) const override;
  void settle() override;
  void state(StateFields& fields) override { all_.state(fields); }

 private:
  static constexpr uint32_t kLane = 0, kBusyLane = 3;  // of messages
  using Keys = std::vector<std::vector<uint32_t>>;     // by table

  float* rows() { return crew_.replica(crew_.local()[0]).rows(); }
  Reduction& rounds() { return busy_ ? *busy_ : all_; }
  const Reduction& rounds() const { return busy_ ? *busy_ : all_; }
  void find_busy_rows();
  template <class F>
  void each_busy_row(F&& f);  // f(float* row, float* in the model, size_t floats)
  void try_round(Outbox& out);
  void gather(std::span<float> changes);
  double take_weight();
  void end_round(Outbox& out);
  void merge(std::span<float> model, std::span<float> changes, const Keys* keys, double nodes);

  Reduction all_;
  std::optional<Reduction> busy_;  // of busy_rows_ only
  Keys busy_rows_;
  bool looked_ = false;  // for busy rows
  uint64_t done_ = 0;    // examples of this node since the last round
  std::vector<WorkerId> due_;
  std::vector<float> changes_;
  std::vector<float> model_;       // as all nodes have merged it: the same everywhere
  std::vector<float> busy_model_;  // its busy rows, during a round
};

}  // namespace hemiola
