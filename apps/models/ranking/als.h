// Ranking by alternating least squares. Epochs take turns: one fits each user's row to those of the
// items (least_squares.h), the next each item's row to those of the users. So nobody reads a row
// that another worker changes, and any number of workers learn the same.
#pragma once

#include "models/ranking/least_squares.h"
#include "models/ranking/ranking.h"

namespace hemiola {

class AlsTask final : public RankingTask {
 public:
  AlsTask(Clicks clicks, std::optional<Clicks> tested, const RankingOptions& options);

  std::map<std::string, double> facts() const override;
  // This rule keeps a change that only one node has made. Nobody needs it before the epoch ends.
  MergePlan merge_plan() const override {
    return {.rule = MergePlan::Rule::short_sum, .times = {std::vector<float>(users_ + items_)}};
  }
  // Blocks and steps are ranges of clicks. A row is fitted in the step that has its first click.
  BlockPlan plan(uint32_t workers) const override;
  LossSum train(const Work& work, Parameters& params) const override;

 private:
  size_t begin_of(uint32_t block) const { return clicks_.size() * block / blocks_; }
  LeastSquares& squares_for(uint32_t epoch, Parameters& params) const;

  Clicks by_item_;
  // What only options.known has. A row with new clicks is fitted to these too, else it would forget
  // them. Blocks do not depend on them, since a node may not see the resumed model.
  Clicks earlier_, earlier_by_item_;
  // l2 times the mean of two roots: of the clicks that a user has, and of those that an item has.
  // The singular values of random clicks grow so, and the penalty cuts small singular values off.
  float penalty_ = 0;
};

}  // namespace hemiola
