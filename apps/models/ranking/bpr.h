// Ranking by a loss on pairs. Each click, which is any sign that a user likes an item, is compared
// with an item that the user has not clicked (a *negative*), and -log sigmoid(score of the clicked
// item - score of the negative) is minimised: Rendle et al., BPR: Bayesian Personalized Ranking
// from Implicit Feedback (UAI 2009). Of several drawn items the one that scores highest is the
// negative: Zhang et al., Optimizing Top-N Collaborative Filtering via Dynamic Negative Item
// Sampling (SIGIR 2013).
//
// Each user and each item has a row with its embedding, followed by AdaGrad's sum of squared
// gradients.
#pragma once

#include "models/ranking/ranking.h"

namespace hemiola {

class BprTask final : public RankingTask {
 public:
  using RankingTask::RankingTask;
  // The default settings for this loss.
  static RankingOptions usual() { return {.l2 = 0.03f, .rate = 0.2f, .batch = 512}; }

  std::vector<TableSpec> tables() const override;
  std::vector<SamplerSpec> samplers() const override;  // how negatives are drawn
  // How nodes combine their updates when each trains its own copy of the model (merge_plan.h).
  MergePlan merge_plan() const override { return {MergePlan::Rule::adagrad, 3 * options_.rate, 1}; }
  // Each block (unit of work) has all clicks of its users, so no other worker changes their rows.
  BlockPlan plan(uint32_t workers) const override;
  LossSum train(const Work& work, Parameters& params) const override;
};

}  // namespace hemiola
