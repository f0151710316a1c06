// Bayesian Personalized Ranking (Rendle et al., UAI 2009), which minimises -log sigmoid(score of a
// clicked item - score of a negative). The negative is the highest-scoring unclicked one among
// RankingOptions::negatives draws (dynamic negative sampling, Zhang et al., SIGIR 2013).
//
// A row holds an embedding, followed by AdaGrad's sum of squared gradients.
#pragma once

#include "models/ranking/ranking.h"

namespace hemiola {

class BprTask final : public RankingTask {
 public:
  using RankingTask::RankingTask;
  static RankingOptions default_options() { return {.l2 = 0.03f, .rate = 0.2f, .batch = 512}; }

  std::vector<TableSpec> tables() const override;
  std::vector<SamplerSpec> samplers() const override;
  // The rate is tripled because a pair's loss depends on three rows. The 1 is AdaGrad's epsilon.
  MergePlan merge_plan() const override { return {MergePlan::Rule::adagrad, 3 * options_.rate, 1}; }
  // A block has all clicks of its users, so no other worker changes their rows.
  BlockPlan plan(uint32_t workers) const override;
  LossSum train(const Work& work, Parameters& params) const override;
};

}  // namespace hemiola
