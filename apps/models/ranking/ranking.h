// Recommendation from implicit feedback, which the code calls clicks. An item's score for a user
// is the dot product of their vectors of factors, and clicked items should score higher than
// others. RankingTask holds the data, declares the parameters and evaluates them. Its subclasses
// train them by alternating least squares (als.h) or by Bayesian personalised ranking (bpr.h).
//
// There is one table (matrix) of parameters, "factors". It has a row with the vector of each user,
// then one for each item.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "models/ranking/clicks.h"
#include "models/step_scaling.h"
#include "models/task.h"
#include "models/user_items.h"

namespace hemiola {

// An option whose comment begins with "als" or "bpr" applies only to that method. The defaults are
// those of als; bpr has its own (BprTask::default_options()).
struct RankingOptions {
  uint32_t factors = 32;   // the length of a user's or an item's vector
  float min_rating = 0;    // if the data are ratings, those below this do not count as clicks
  bool weighted = false;   // whether a rating is used as the weight of its click
  float unclicked = 0.1f;  // als: the weight of a user-item pair without a click
  uint32_t negatives = 8;  // bpr: negative items that are sampled for each click
  // The L2 penalty. Under als it is multiplied by (sqrt(u) + sqrt(i)) / 2, where u and i are the
  // mean numbers of clicks of the users and of the items that have any. Under bpr it is used as it
  // is.
  float l2 = 0.7f;
  // Under als, the fraction of the way that a row moves towards its least-squares solution. Under
  // bpr, the learning rate.
  float rate = 1;
  // The clicks in a step, after which a worker synchronises with the others. Under als, a step
  // solves for the vectors of as many users or items as have about this many clicks together.
  uint32_t batch = 4096;
  // Whether RankingTask::known() also lists the test clicks whose user and item each occur in a
  // training click.
  bool knows_test = false;
  // When an earlier model is trained further: the clicks that were saved with it, sorted.
  // RankingTask::known() lists them too.
  std::vector<UserItem> known;
  Parallelism parallelism;  // how many workers train, and how they synchronise
  uint64_t seed = 1;
};

// The score of an item that a saved model does not know, and so cannot recommend. A test click on
// it always counts as a miss.
inline constexpr float kUnknownItemScore = -1e30F;

class RankingTask : public Task {
 public:
  // Throws Error if `clicks` is empty. `test` has the clicks on which evaluate() measures the
  // quality. Without `test`, the training clicks serve as test clicks.
  RankingTask(Clicks clicks, std::optional<Clicks> test, const RankingOptions& options);

  std::vector<TableSpec> tables() const override;
  // For each table, what its consecutive ranges of rows stand for, and their lengths.
  std::vector<std::vector<RowKind>> row_kinds() const override {
    return {{{"user", users_}, {"item", items_}}};
  }
  // The numbers of users and items, which are saved with the model because predictions need them.
  std::map<std::string, double> facts() const override;
  // Writes the clicked items of each user, as lines "USER: ITEM ITEM ...". They are saved with the
  // model, so that it does not recommend items that a user has already seen.
  void known(const std::function<void(std::string_view)>& write) const override;

  // The evaluation ranks each user's test items among the items that occur in the training set,
  // except those that this user has clicked there. It uses at most 10,000 users. These are divided
  // into evaluation_parts() parts, which workers evaluate separately. evaluate() adds the results
  // of one part to `sums`, whose length is metric_sums(), and metrics() gets the totals over all
  // parts.

  uint32_t evaluation_parts() const override;
  size_t metric_sums() const override;
  void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const override;
  // The metrics are auc (the area under the ROC curve), ndcg10 (the normalised discounted
  // cumulative gain of the first ten recommendations) and hit10, the share of users with a test
  // item among their first ten.
  std::vector<Metric> metrics(std::span<const double> sums) const override;

  // The number of test clicks that the metrics cover.
  size_t evaluated_clicks() const;

  const Clicks& clicks() const { return clicks_; }
  const Clicks& test() const { return test_ ? *test_ : clicks_; }

 protected:
  static constexpr TableId kFactors{0};  // the table "factors"

  // A row's key is its number in the table.
  Key item_key(uint32_t item) const { return Key{users_ + item}; }
  // Fetches the rows with these keys, and stores a pointer to each in `out`. `access` says whether
  // the caller will only read them or also change them. `params` is the worker's interface to the
  // table.
  static void find_rows(std::span<const Key> keys, Access access, Parameters& params,
                        std::vector<float*>& out);
  // Returns `loss`, a training loss summed over examples, or throws Error if it is not finite.
  // `work` says on which part of the data and in which epoch the loss was computed.
  static LossSum require_finite(LossSum loss, const Work& work);

  RankingOptions options_;
  const uint32_t users_, items_;
  Clicks clicks_;
  // The number of blocks (units of work that workers are assigned) in an epoch.
  uint32_t blocks_ = 1;

 private:
  std::optional<Clicks> test_;
  std::vector<bool> has_training_click_;   // by item
  std::vector<uint32_t> evaluated_users_;  // the users that are evaluated
};

}  // namespace hemiola
