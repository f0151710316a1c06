// Recommendation from implicit feedback, which the code calls *clicks*. A score is the dot product
// of a user's and an item's row. The table "factors" has the users, then the items. RankingTask
// holds the data and evaluates; its subclasses train.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "models/ranking/clicks.h"
#include "models/step_scaling.h"
#include "models/task.h"
#include "models/user_items.h"

namespace hemiola {

// The defaults are those of als; bpr has BprTask::default_options().
struct RankingOptions {
  uint32_t factors = 32;   // the length of a user's or an item's vector
  float min_rating = 0;    // if the data are ratings, those below this do not count as clicks
  bool weighted = false;   // whether a rating is used as the weight of its click
  float unclicked = 0.1f;  // als: the weight of a user-item pair without a click
  uint32_t negatives = 8;  // bpr: negative items that are sampled for each click
  // Under als it is scaled to the data (AlsTask::penalty_).
  float l2 = 0.7f;
  // Under als, the fraction of the way that a row moves towards its least-squares solution. Under
  // bpr, the learning rate.
  float rate = 1;
  // The clicks in a step.
  uint32_t batch = 4096;
  // Whether RankingTask::known() also lists the test clicks whose user and item each occur in a
  // training click.
  bool knows_test = false;
  // The clicks of the resumed model, sorted. RankingTask::known() lists them too.
  std::vector<UserItem> known;
  Parallelism parallelism;
  uint64_t seed = 1;
};

// The score of an item that a saved model does not know, and so cannot recommend. A test click on
// it always counts as a miss.
inline constexpr float kUnknownItemScore = -1e30F;

class RankingTask : public Task {
 public:
  // Throws Error if `clicks` is empty. Without `test`, it evaluates on the training clicks.
  RankingTask(Clicks clicks, std::optional<Clicks> test, const RankingOptions& options);

  std::vector<TableSpec> tables() const override;
  std::vector<std::vector<RowKind>> row_kinds() const override {
    return {{{"user", users_}, {"item", items_}}};
  }
  std::map<std::string, double> facts() const override;
  void known(const std::function<void(std::string_view)>& write) const override;

  // For at most 10,000 users, ranks the test items among the training set's items that the user has
  // not clicked there.

  uint32_t evaluation_parts() const override;
  size_t metric_sums() const override;
  void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const override;
  // They are auc, ndcg10, and hit10, the share of users with a test item among their first ten.
  std::vector<Metric> metrics(std::span<const double> sums) const override;

  // The number of test clicks that the metrics cover.
  size_t evaluated_clicks() const;

  const Clicks& clicks() const { return clicks_; }
  const Clicks& test() const { return test_ ? *test_ : clicks_; }

 protected:
  static constexpr TableId kFactors{0};

  Key item_key(uint32_t item) const { return Key{users_ + item}; }
  static void find_rows(std::span<const Key> keys, Access access, Parameters& params,
                        std::vector<float*>& out);
  // Returns `loss`, or throws Error if it is not finite.
  static LossSum require_finite(LossSum loss, const Work& work);

  RankingOptions options_;
  const uint32_t users_, items_;
  Clicks clicks_;
  uint32_t blocks_ = 1;

 private:
  std::optional<Clicks> test_;
  std::vector<bool> has_training_click_;  // by item
  std::vector<uint32_t> evaluated_users_;
};

}  // namespace hemiola
