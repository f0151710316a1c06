// Learns to rank items for users, by matrix factorisation with alternating least squares. A *row*
// is the factor vector of a user or an item. A *click* is any sign that a user likes an item.
// Epochs alternate: one fits each user's row while the items are fixed (least_squares.h), and the
// next fits each item's row while the users are fixed. No worker reads a row that another one
// changes, so the trained model is the same for any number of workers, provided that they update
// one shared table. It differs if nodes train their own copies and average or merge them.
#pragma once

#include "models/ranking/least_squares.h"
#include "models/ranking/ranking.h"

namespace hemiola {

// The model and its training data, behind the interface that the training loop calls. In the
// methods, `params` is a worker's interface for reading and changing the rows. The base class has
// the training set (clicks_) and the numbers of users, items and blocks (users_, items_, blocks_).
class AlsTask final : public RankingTask {
 public:
  // `clicks` is the training set, and `tested` is the test set, if there is one.
  AlsTask(Clicks clicks, std::optional<Clicks> tested, const RankingOptions& options);

  // Metadata that is saved with the model: the numbers of users and items, and penalty_.
  std::map<std::string, double> facts() const override;
  // Under the synchronisation scheme `merge`, nodes train their own copies of the model and combine
  // their changes. The rule `short_sum` adds up each row's changes and clips the Euclidean norm of
  // the sum to 1.2, or to the norm of the largest single change if that is greater. An update that
  // only one node has made is therefore not diluted. Every row is merged at the end of an epoch.
  // `times[table][row]` is how often a row is also merged within an epoch, which is 0 here.
  MergePlan merge_plan() const override {
    return {.rule = MergePlan::Rule::short_sum, .times = {std::vector<float>(users_ + items_)}};
  }
  // Lists the blocks, the units of work that workers are assigned. A block is a range of the
  // clicks, ordered by user or by item depending on the epoch. A worker processes it in batches. A
  // row is fitted in the batch that has its first click.
  BlockPlan plan(uint32_t workers) const override;
  // Processes all batches of the block that `work` names. It thus fits the rows whose first click
  // is in that block, and returns their summed loss and the number of clicks.
  LossSum train(const Work& work, Parameters& params) const override;

 private:
  // The index of the block's first click.
  size_t begin_of(uint32_t block) const { return clicks_.size() * block / blocks_; }
  // This worker's solver for the epoch, built on first use from the rows that are fixed in it.
  LeastSquares& solver_for(uint32_t epoch, Parameters& params) const;

  Clicks by_item_;  // the clicks, with users and items swapped
  // If this run resumes an earlier one: the clicks that were only in the earlier data. They were
  // saved with the earlier model, and the constructor finds them in `options.known`. A row with new
  // clicks is also fitted to its earlier clicks, so that it does not forget them. The division into
  // blocks ignores the earlier clicks.
  Clicks earlier_, earlier_by_item_;
  // The weight of the L2 penalty: options.l2 times the mean of sqrt(u) and sqrt(i), where u and i
  // are the mean numbers of clicks of the users and of the items that have any. The penalty
  // suppresses the small singular values of the matrix of clicks. It is scaled like this because
  // the singular values of a matrix of random clicks grow with these square roots.
  float penalty_ = 0;
};

}  // namespace hemiola
