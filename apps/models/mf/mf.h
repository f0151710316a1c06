// Matrix factorisation by stochastic gradient descent, which predicts ratings as
//
//   mean + unit * (user's bias + item's bias + user's row . item's row).
//
// The table "factors" has a row for each user and then one for each item. A block's rows are
// accessed directly if the whole table is on this node, as two whole partitions under the scheme
// `rotate`, and otherwise by fetching them for each batch.
#pragma once

#include <array>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "models/mf/block_grid.h"
#include "models/mf/fetch.h"
#include "models/optimizer.h"
#include "models/schedule.h"
#include "models/step_scaling.h"
#include "models/task.h"
#include "models/user_items.h"

namespace hemiola {

// Normalises the ratings, so that the same hyperparameters suit scales of 1 to 5 and 0 to 100.
struct MfScale {
  float mean = 0;
  float unit = 1;  // a power of two near the ratings' standard deviation
};

struct MfOptions {
  uint32_t factors = 16;
  bool biases = true;
  Optimizer optimizer = Optimizer::adagrad;
  float rate = 0;  // the learning rate; 0: default_rate()
  RateSchedule schedule;
  float l2 = 0.05f;       // each rating adds this penalty for its two rows
  float bias_l2 = 0.02f;  // the same for their biases
  // The initial factors and biases are uniform between -init_scale and init_scale. With a larger
  // value, training is faster at first, but the final model is worse.
  float init_scale = 0.03f;
  // That of the resumed run. If it is not set, it is computed from the ratings.
  std::optional<MfScale> scale;
  // The number of ratings in a training step. With one worker or under `rotate`, 0 means a whole
  // block. Otherwise it means 1 % of a worker's share of the ratings, but at least 256. Such small
  // steps limit the harm of stale rows, and step_scaling.h may shrink them further.
  uint32_t batch = 0;
  // How many groups of users, and of items; 0: chosen from `workers` and the data.
  uint32_t groups = 0;
  // If `groups` is 0, it is chosen so that this many blocks can be trained at the same time.
  uint32_t workers = 1;
  Parallelism parallelism;
  uint64_t seed = 1;

  float default_rate() const { return optimizer == Optimizer::adagrad ? 0.05f : 0.01f; }
};

struct MfData {
  RatingSpans train;  // its ratings are not read after build_train_grid()
  RatingSpans test;   // must outlive the task
  uint32_t users = 0;
  uint32_t items = 0;
  // Recommendations leave out the items that a user has rated. A pair of `test` can count only if
  // its user and its item each occur in `train` or `known`.
  bool knows_test = false;           // whether pairs of `test` count as already rated
  std::vector<UserItem> known = {};  // further pairs that count as already rated
};

// Under `rotate`, the side with more rows (usually the users) stays, and the other side moves.
bool items_stay(const MfData& data, const MfOptions& options);
// The numbers of groups of users and of items.
std::pair<uint32_t, uint32_t> groups_for(const MfData& data, const MfOptions& options);
// build_train_grid() must come first, because it throws Error for an id of either set that is out
// of range. build_test_grid() leaves `grid` empty if `test` refers to the training ratings.
void build_train_grid(const MfData& data, const MfOptions& options, MfBlockGrid& grid);
void build_test_grid(const MfData& data, const MfOptions& options, MfBlockGrid& grid);

class MfTask : public Task {
 public:
  // The grids must be built from the same data. Throws Error for an impossible setting.
  MfTask(const MfData& data, const MfOptions& options, MfBlockGrid grid, MfBlockGrid test);
  MfTask(const MfData& data, const MfOptions& options);

  std::vector<TableSpec> tables() const override;
  std::vector<std::vector<RowKind>> row_kinds() const override {
    return {{{"user", users_}, {"item", items_}}};
  }
  std::vector<RowPartitions> partitions() const override;
  // They are users, items, factors, biases (0 or 1), mean and unit.
  std::map<std::string, double> facts() const override;
  void known(const std::function<void(std::string_view)>& write) const override;
  // Ignores the argument, because the grid is already fixed.
  BlockPlan plan(uint32_t workers) const override;
  // Returns the squared error. Throws Error if it is not finite.
  LossSum train(const Work& work, Parameters& params) const override;

  // The loss of always predicting the mean rating.
  double baseline_loss() const override;
  // The rate is doubled because both the user's row and the item's row change a prediction. A
  // row's curvature is that of its bias, which is its number of ratings. AdaGrad's sums would miss
  // it, because they have only the gradients of the factors.
  MergePlan merge_plan() const override;

  // Each staying group is split into one or more parts.
  uint32_t evaluation_parts() const override { return staying_groups() * parts_of_group_; }
  // Under `rotate`: the partition that this part reads on the side that stays.
  Key partition_for(uint32_t part) const override { return Key{part / parts_of_group_}; }
  // evaluate() adds to two sums: the squared error and the number of ratings.
  size_t metric_sums() const override { return 2; }
  void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const override;
  std::vector<Metric> metrics(std::span<const double> sums) const override;

  const MfScale& scale() const { return scale_; }
  MfBlockGrid& grid() { return grid_; }

 private:
  MfStep step_for(float rate) const;
  // Converts a squared error from normalised ratings back to the original scale.
  double squared_units(double sum) const { return sum * scale_.unit * scale_.unit; }
  uint32_t staying_groups() const {
    return items_stay_ ? grid_.item_groups() : grid_.user_groups();
  }
  MfGroup user_group(uint32_t group, uint32_t groups) const;
  MfGroup user_group(uint32_t group) const { return user_group(group, grid_.user_groups()); }
  MfGroup item_group(uint32_t group, uint32_t groups) const;
  MfGroup item_group(uint32_t group) const { return item_group(group, grid_.item_groups()); }
  double train_direct(uint32_t block, const MfStep& step, Parameters::Direct rows,
                      Parameters& params) const;
  bool rotates() const { return options_.parallelism.rotating_nodes > 1; }
  std::array<Key, 2> partitions_of(uint32_t block) const;  // the one that stays is first
  // The user rows and the item rows of a block under `rotate`.
  std::pair<RowPlaces, RowPlaces> partition_rows(uint32_t block, Access access,
                                                 Parameters& params) const;
  double train_rotating(const Work& work, const MfStep& step, Parameters& params) const;
  double train_fetched(uint32_t block, const MfStep& step, Parameters& params) const;
  double squared_error(std::span<const MfRating> ratings, const MfGroup& users,
                       const MfGroup& items, Parameters& params) const;
  double train_part(std::span<const MfRating> part, const RowPlaces& users, const RowPlaces& items,
                    const MfStep& step, Latches& latches) const;

  MfOptions options_;
  MfBlockGrid grid_;
  MfBlockGrid test_grid_;  // empty if the task is evaluated on the training data
  bool items_stay_;
  uint32_t parts_of_group_ = 1;  // evaluation parts for each staying group
  MfScale scale_;
  RatingSpans test_;
  bool knows_test_;
  std::vector<UserItem> known_;
  uint32_t users_;
  uint32_t items_;
  const MfKernels& kernels_;
};

}  // namespace hemiola
