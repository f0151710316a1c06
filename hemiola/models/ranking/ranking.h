// Recommendations from clicks: an item's score for a user is the product of their rows, and
// clicked items shall score higher. Epochs take turns: one fits each user's row to those of the
// items (least_squares.h), the next each item's row to those of the users. So nobody reads a row
// that another worker changes, and any number of workers learn the same.
//
// One table, "factors": first a row for each user, then one for each item.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "hemiola/models/pace.h"
#include "hemiola/models/ranking/clicks.h"
#include "hemiola/models/ranking/least_squares.h"
#include "hemiola/models/task.h"
#include "hemiola/models/user_items.h"

namespace hemiola {

struct RankingOptions {
  uint32_t factors = 32;
  float min_rating = 0;         // a rating below it is no click
  float unclicked = 0.1f;       // the weight of a pair without a click
  float l2 = 0.7f;              // see RankingTask::penalty_
  float rate = 1;               // the part of the way to its best values that a row goes
  uint32_t batch = 4096;        // clicks in a step
  bool knows_test = false;      // users know the items of their test clicks too
  std::vector<UserItem> known;  // in order: which they know besides
  Team team;
  uint64_t seed = 1;
};

class RankingTask : public Task {
 public:
  // Throws UserError when there is nothing to learn. Without `test` the training clicks are ranked.
  RankingTask(Clicks clicks, std::optional<Clicks> test, const RankingOptions& options);

  std::vector<TableSpec> tables() const override;
  std::vector<std::vector<RowKind>> row_kinds() const override {
    return {{{"user", users_}, {"item", items_}}};
  }
  std::map<std::string, double> facts() const override;
  // As KnownItems reads it.
  void known(const std::function<void(std::string_view)>& write) const override;
  // This rule keeps a change that only one node has made. Nobody needs it before the epoch ends.
  MergePlan merge_plan() const override {
    return {.rule = MergePlan::Rule::short_sum, .times = {std::vector<float>(users_ + items_)}};
  }
  // Blocks and steps are ranges of clicks. A row is fitted in the step that has its first click.
  BlockPlan plan(uint32_t workers) const override;
  LossSum train(const Work& work, Parameters& params) const override;

  // The items that a user clicked in the test set are ranked among those that others clicked in the
  // training set, and not the user. At most 10,000 users are measured.

  uint32_t evaluation_parts() const override;
  size_t metric_sums() const override;
  void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const override;
  // auc; hit10: the share of users with such an item among their first ten; ndcg10.
  std::vector<Metric> metrics(std::span<const double> sums) const override;

  const Clicks& clicks() const { return clicks_; }
  const Clicks& test() const { return test_ ? *test_ : clicks_; }

 private:
  Key item_key(uint32_t item) const { return Key{users_ + item}; }
  size_t begin_of(uint32_t block) const { return clicks_.size() * block / blocks_; }
  LeastSquares& squares_for(uint32_t epoch, Parameters& params) const;

  RankingOptions options_;
  const uint32_t users_, items_;
  Clicks clicks_, by_item_;
  std::optional<Clicks> test_;
  // What only options.known has. A row with new clicks is fitted to these too, else it would forget
  // them. Blocks do not depend on them, since a node may not see the resumed model.
  Clicks earlier_, earlier_by_item_;
  // l2 times the mean of two roots: of the clicks that a user has, and of those that an item has.
  // The singular values of random clicks grow so, and the penalty cuts small singular values off.
  float penalty_ = 0;
  uint32_t blocks_ = 1;
  std::vector<uint32_t> measured_;  // users
};

}  // namespace hemiola
