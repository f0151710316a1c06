// A recommendation model that learns to rank items for each user from a loss on pairs of items.
// Each click, which is any sign that a user likes an item, is compared with an item that the user
// has not clicked (a *negative*), and -log sigmoid(score of the clicked item - score of the
// negative) is minimised: Rendle et al., BPR: Bayesian Personalized Ranking from Implicit Feedback
// (UAI 2009). For each click, RankingOptions::negatives items are drawn, and the unclicked one with
// the highest score becomes the negative: Zhang et al., Optimizing Top-N Collaborative Filtering
// via Dynamic Negative Item Sampling (SIGIR 2013).
//
// Each user and each item has a row in the model's only *table* (a matrix of parameters), which
// holds its embedding, followed by AdaGrad's sum of squared gradients.
#pragma once

#include "models/ranking/ranking.h"

namespace hemiola {

// The model together with its training data, in the form that the generic training loop runs.
class BprTask final : public RankingTask {
 public:
  using RankingTask::RankingTask;
  // The default settings for this loss: the L2 penalty, the learning rate and the clicks per step.
  static RankingOptions default_options() { return {.l2 = 0.03f, .rate = 0.2f, .batch = 512}; }

  std::vector<TableSpec> tables() const override;
  std::vector<SamplerSpec> samplers() const override;  // how negatives are drawn
  // How nodes combine their updates when each trains its own copy of the model (merge_plan.h). The
  // nodes add up their changes to a row, and scale the total down according to the loss's
  // curvature, which is estimated from AdaGrad's sums of squared gradients. That scaling needs the
  // learning rate times the number of rows on which the loss of one pair depends, which is 3: a
  // user and two items. The last field of the result, 1, is the constant that AdaGrad adds to a sum
  // before it takes the square root.
  MergePlan merge_plan() const override { return {MergePlan::Rule::adagrad, 3 * options_.rate, 1}; }
  // Divides the clicks into *blocks*, the units of work that are assigned to workers. A block has
  // all clicks of its users, so no other worker changes the rows of these users.
  BlockPlan plan(uint32_t workers) const override;
  // Trains on the block that `work` names, and returns its summed loss. `params` gives access to
  // the rows of the table.
  LossSum train(const Work& work, Parameters& params) const override;
};

}  // namespace hemiola
