// Ranking by alternating least squares: one epoch fits the users' rows, and the next the items'. No
// worker reads a row that another one changes, so the result is the same for any number of workers,
// unless they train replicas.
#pragma once

#include "models/ranking/least_squares.h"
#include "models/ranking/ranking.h"

namespace hemiola {

class AlsTask final : public RankingTask {
 public:
  AlsTask(Clicks clicks, std::optional<Clicks> tested, const RankingOptions& options);

  std::map<std::string, double> facts() const override;
  // The rule `short_sum` does not dilute an update that only one node has made. Rows are merged
  // only at the end of an epoch.
  MergePlan merge_plan() const override {
    return {.rule = MergePlan::Rule::short_sum, .times = {std::vector<float>(users_ + items_)}};
  }
  // A block is a range of the clicks, ordered by user or by item depending on the epoch. A row is
  // fitted in the batch that has its first click.
  BlockPlan plan(uint32_t workers) const override;
  LossSum train(const Work& work, Parameters& params) const override;

 private:
  size_t begin_of(uint32_t block) const { return clicks_.size() * block / blocks_; }
  // This worker's solver for the epoch, built on first use from the rows that are fixed in it.
  LeastSquares& solver_for(uint32_t epoch, Parameters& params) const;

  Clicks by_item_;  // the clicks, with users and items swapped
  // The clicks that only the resumed run had. A row with new clicks is also fitted to these, so
  // that it does not forget them. The division into blocks ignores them.
  Clicks earlier_, earlier_by_item_;
  // options.l2 times the mean of sqrt(u) and sqrt(i), where u and i are the mean clicks of the
  // users and items that have any. The penalty suppresses small singular values, and those of a
  // matrix of random clicks grow with these square roots.
  float penalty_ = 0;
};

}  // namespace hemiola
