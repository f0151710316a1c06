// Matrix factorisation by stochastic gradient descent, which predicts ratings as
//
//   mean + unit * (user's bias + item's bias + user's row . item's row).
//
// The parameters are one table (a matrix whose rows may be spread over the nodes), "factors", with
// a row for each user and then one for each item. A row has the factors, the bias, and with AdaGrad
// one sum of squared gradients for the whole row (Chin et al., PAKDD 2015). `mean` and `unit`
// normalise the ratings (MfScale).
//
// The ratings are divided into a grid of blocks (block_grid.h). A block has the ratings
// of one group of users for one group of items. Training accesses a block's rows in one of three
// ways: directly if the whole table is on this node, by fetching them for each batch (fetch.h), or
// as two whole *partitions*, the rows of its group of users and of its group of items. The third
// way applies if the job's *scheme*, its method of synchronising the model, is `rotate`. In that
// scheme, as in DSGD, partitions move to the node that needs them next.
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
  // The normalisation that was saved in the checkpoint from which training resumes. If it is not
  // set, it is computed from the ratings.
  std::optional<MfScale> scale;
  // The number of ratings in a training step. With one worker or under `rotate`, 0 means a whole
  // block. Otherwise it means 1 % of a worker's share of the ratings, but at least 256. Such small
  // steps limit the harm of stale rows, and step_scaling.h may shrink them further.
  uint32_t batch = 0;
  // How many groups of users, and of items; 0: chosen from `workers` and the data.
  uint32_t groups = 0;
  // If `groups` is 0, it is chosen so that this many blocks can be trained at the same time.
  uint32_t workers = 1;
  Parallelism parallelism;  // how many workers there are, and how they synchronise
  uint64_t seed = 1;

  float default_rate() const { return optimizer == Optimizer::adagrad ? 0.05f : 0.01f; }
};

struct MfData {
  RatingSpans train;  // its ratings are not read after build_train_grid()
  RatingSpans test;   // must outlive the task
  uint32_t users = 0;
  uint32_t items = 0;
  // The trained model's recommendations for a user leave out the items that this user has already
  // rated. A pair of `test` can count only if its user and its item each occur in `train` or
  // `known`.
  bool knows_test = false;           // whether pairs of `test` count as already rated
  std::vector<UserItem> known = {};  // further pairs that count as already rated
};

// Under the scheme `rotate`, the partitions of the side with more rows (users or items) stay on
// their nodes and those of the other side move. Returns whether the items are the side that stays;
// usually the users are.
bool items_stay(const MfData& data, const MfOptions& options);
// The numbers of groups of users and of items.
std::pair<uint32_t, uint32_t> groups_for(const MfData& data, const MfOptions& options);
// These divide the training ratings and the test ratings into blocks. build_train_grid() must come
// first, because it checks the ids of both sets and throws Error for one that is out of range.
// build_test_grid() leaves `grid` empty if `test` refers to the training ratings.
void build_train_grid(const MfData& data, const MfOptions& options, MfBlockGrid& grid);
void build_test_grid(const MfData& data, const MfOptions& options, MfBlockGrid& grid);

// The training and evaluation code. Task (models/task.h) is the interface of all built-in models.
// Its methods read and update the table through `params`.
class MfTask : public Task {
 public:
  // `grid` and `test` are what build_train_grid() and build_test_grid() have made of the same data;
  // without them the task builds the grids itself. Throws Error for an impossible setting.
  MfTask(const MfData& data, const MfOptions& options, MfBlockGrid grid, MfBlockGrid test);
  MfTask(const MfData& data, const MfOptions& options);

  std::vector<TableSpec> tables() const override;
  // What the rows stand for, so that a resumed run can match them to the saved rows if the data
  // have grown.
  std::vector<std::vector<RowKind>> row_kinds() const override {
    return {{{"user", users_}, {"item", items_}}};
  }
  // Under `rotate`: how the users' and the items' rows are divided into partitions. Otherwise
  // empty.
  std::vector<RowPartitions> partitions() const override;
  // The numbers that are saved with the model: users, items, factors, biases (0 or 1), mean and
  // unit.
  std::map<std::string, double> facts() const override;
  // Writes the rated items of each user, which are saved with the model (models/known_items.h).
  void known(const std::function<void(std::string_view)>& write) const override;
  // The list of the blocks, which are assigned to workers. The argument is ignored, because the
  // blocks are already fixed (see MfOptions::groups).
  BlockPlan plan(uint32_t workers) const override;
  // Trains on the block that `work` names. The loss is the squared error. Throws Error if it is no
  // longer finite.
  LossSum train(const Work& work, Parameters& params) const override;

  // The loss of always predicting the mean rating.
  double baseline_loss() const override;
  // How the nodes' changes are combined under the scheme `merge`, a variant of local SGD: as their
  // mean, or with AdaGrad as a sum that is scaled down for each row according to the curvature of
  // the loss, as estimated from the sums of squared gradients. In the MergePlan, 1 is AdaGrad's
  // epsilon, and the learning rate is doubled because the updates of the user's row and of the
  // item's row both change a prediction.
  MergePlan merge_plan() const override {
    if (options_.optimizer != Optimizer::adagrad) return {};
    return {MergePlan::Rule::adagrad, 2 * options_.rate, 1};
  }

  // An evaluation is divided into parts, which the workers share out. Each group of the side that
  // stays (see items_stay()) is split into one or more parts.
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
  // The parameters of the training kernel for this learning rate.
  MfStep step_for(float rate) const;
  // Converts a squared error from normalised ratings back to the original scale.
  double squared_units(double sum) const { return sum * scale_.unit * scale_.unit; }
  // The number of groups on the side that stays (see items_stay()).
  uint32_t staying_groups() const {
    return items_stay_ ? grid_.item_groups() : grid_.user_groups();
  }
  // These return the keys of the rows in one of `groups` groups.
  MfGroup user_group(uint32_t group, uint32_t groups) const;
  MfGroup user_group(uint32_t group) const { return user_group(group, grid_.user_groups()); }
  MfGroup item_group(uint32_t group, uint32_t groups) const;
  MfGroup item_group(uint32_t group) const { return item_group(group, grid_.item_groups()); }
  // train_direct(), train_rotating() and train_fetched() train a block in the three ways described
  // at the top.
  double train_direct(uint32_t block, const MfStep& step, Parameters::Direct rows,
                      Parameters& params) const;
  bool rotates() const { return options_.parallelism.rotating_nodes > 1; }
  std::array<Key, 2> partitions_of(uint32_t block) const;  // the one that stays is first
  // Where the block's user rows and item rows are in memory under `rotate`. `access` says whether
  // they will be changed or only read.
  std::pair<RowPlaces, RowPlaces> partition_rows(uint32_t block, Access access,
                                                 Parameters& params) const;
  double train_rotating(const Work& work, const MfStep& step, Parameters& params) const;
  double train_fetched(uint32_t block, const MfStep& step, Parameters& params) const;
  double squared_error(std::span<const MfRating> ratings, const MfGroup& users,
                       const MfGroup& items, Parameters& params) const;
  // Trains on some ratings of a block, and locks their rows with `latches` (short-lived locks)
  // unless the table has only one writer or allows unsynchronised updates, as in Hogwild.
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
  const MfKernels& kernels_;  // the inner loops, in the version for this CPU
};

}  // namespace hemiola
