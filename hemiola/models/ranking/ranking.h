// Recommendations from clicks: an item's score for a user is the product of their rows, and
// clicked items shall score higher. Each click is set against a wrong item, and
// -log sigmoid(score of the clicked one - score of the wrong one) is minimised:
// Rendle et al., BPR: Bayesian Personalized Ranking from Implicit Feedback (UAI 2009).
// Of several drawn items the one that scores highest is the wrong one: Zhang et al., Optimizing
// Top-N Collaborative Filtering via Dynamic Negative Item Sampling (SIGIR 2013).
//
// One table, "factors": first a row for each user, then one for each item. Columns: the factors,
// and AdaGrad's sum of squared gradients of the row.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "hemiola/models/pace.h"
#include "hemiola/models/ranking/clicks.h"
#include "hemiola/models/task.h"
#include "hemiola/models/user_items.h"

namespace hemiola {

struct RankingOptions {
  uint32_t factors = 32;
  uint32_t negatives = 8;       // drawn for each click
  float min_rating = 0;         // a rating below it is no click
  float l2 = 0.03f;             // half of it times the squares of a click's three rows is added
  float rate = 0.2f;            // of AdaGrad
  uint32_t batch = 512;         // clicks in a step
  bool knows_test = false;      // users know the items of their test clicks too
  std::vector<UserItem> known;  // in order: which they know besides
  Team team;
  uint64_t seed = 1;
};

class RankingTask : public Task {
 public:
  // Throws UserError when there is nothing to learn.
  RankingTask(const RatingsSplit& ratings, const RankingOptions& options);

  std::vector<TableSpec> tables() const override;
  std::vector<std::vector<RowKind>> row_kinds() const override {
    return {{{"user", users_}, {"item", items_}}};
  }
  std::map<std::string, double> facts() const override;
  // As KnownItems reads it.
  void known(const std::function<void(std::string_view)>& write) const override;
  std::vector<SamplerSpec> samplers() const override;
  MergePlan merge_plan() const override { return {MergePlan::Rule::adagrad, 3 * options_.rate, 1}; }
  // Each block has all clicks of its users, so no other worker changes their rows.
  BlockPlan plan(uint32_t workers) const override;
  LossSum train(const Work& work, Parameters& params) const override;

  // The items that a user clicked in the test set are ranked among those that others clicked in the
  // training set, and not the user. Without a test set the training clicks are ranked. At most
  // 10,000 users are measured.

  uint32_t evaluation_parts() const override;
  size_t metric_sums() const override;
  void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const override;
  // auc; hit10: the share of users with such an item among their first ten; ndcg10.
  std::vector<Metric> metrics(std::span<const double> sums) const override;

  const Clicks& clicks() const { return clicks_; }
  const Clicks& test() const { return test_; }

 private:
  Key item_key(uint32_t item) const { return Key{users_ + item}; }

  RankingOptions options_;
  const uint32_t users_, items_;
  const Clicks clicks_, test_;
  uint32_t blocks_ = 1;             // block b has the users b, b + blocks_, ...
  std::vector<uint32_t> measured_;  // users
  std::vector<bool> offered_;       // by item: whether anybody clicked it in the training set
};

}  // namespace hemiola
