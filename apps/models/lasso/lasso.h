// The Lasso by coordinate descent along a path of penalties (Friedman, Hastie and Tibshirani 2010).
// Minimises mean (score - label)^2 / 2 + l1 |w|_1 + l2 / 2 |w|_2^2, without penalties for the bias.
//
// Each worker derives the residuals from the weights that it sees, so neither a failure nor a stale
// read can make the two disagree. A block is a set of features and takes one step, so where Task
// counts examples, this model counts features.
#pragma once

#include "data/tabular/examples.h"
#include "models/lasso/columns.h"
#include "models/task.h"

namespace hemiola {

struct LassoOptions {
  double l1 = 0;  // 0: a hundredth of the smallest L1 penalty that makes all weights 0
  double l2 = 0;
  // The fraction of the way to its optimum that a weight moves in one update. 0 chooses it
  // automatically. It then starts at 1, is halved after an epoch in which the objective rose, and
  // otherwise grows by about 5 % per epoch, up to 1. It never falls below 1 / number of blocks.
  double rate = 0;
  // The number of features in a block. 0 puts all in one block if there is one worker. With several
  // workers it aims at two blocks for each, but chooses at least 256 features per block.
  uint32_t batch = 0;
  uint32_t workers = 1;  // of the whole job
  uint32_t epochs = 0;   // how long training lasts; 0: until to_gain (below) is at most 1e-10
};

class LassoTask : public Task {
 public:
  // `data` must outlive the task; `columns` is the training set of `data` in column-major form.
  LassoTask(const NamedExamples& data, FeatureColumns columns, const LassoOptions& options);

  std::vector<TableSpec> tables() const override;
  std::vector<std::vector<RowKind>> row_kinds() const override {
    return {{{"feature", columns_.features()}, {"bias", 1}}};
  }
  void known(const std::function<void(std::string_view)>& write) const override {
    write(data_.form);
  }
  // A block's loss is the objective before its update, times its number of features.
  BlockPlan plan(uint32_t workers) const override;
  LossSum train(const Work& work, Parameters& params) const override;

  // The metrics are rmse, nonzeros, objective and to_gain. A weight's gain is the decrease of the
  // objective if it alone took its best value. to_gain is the sum of the gains divided by the
  // objective, and is 0 only at the solution.
  uint32_t evaluation_parts() const override;
  size_t metric_sums() const override;
  void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const override;
  std::vector<Metric> metrics(std::span<const double> sums) const override;

  double l1() const { return options_.l1; }
  // The smallest L1 penalty for which all weights are 0.
  double l1_max() const { return l1_max_; }
  // The L1 penalty in an epoch. It falls from l1_max() to l1() within 12 epochs, or within the
  // first half of LassoOptions::epochs if that is set and is sooner.
  double l1_in(uint32_t epoch) const;

 private:
  struct Fit;  // one worker's residuals, which it keeps between blocks
  // A new value for one weight, and the decrease of the objective that it brings.
  struct Move {
    float to = 0;
    double gain = 0;
  };

  // Returns the worker's residuals, updated to the current weights in the table. If `epoch` is a
  // new one, they are recomputed from scratch, so that rounding errors do not accumulate.
  Fit& fit_of(Parameters& params, std::optional<uint32_t> epoch) const;
  // The best new value for a weight that is now `from`. Workers change weights concurrently, so it
  // assumes that all workers together move the scores `damping` times as far as this worker does.
  Move best_move(const Fit& fit, uint32_t feature, float from, double l1, double damping) const;
  void descend(Fit& fit, std::span<const Key> block, double l1, std::span<float> weights) const;
  // The examples on which rmse is computed. The objective is always that of the training set.
  const SparseExamples& evaluation_set() const {
    return data_.test.rows() > 0 ? data_.test : data_.train;
  }

  const NamedExamples& data_;
  const FeatureColumns columns_;
  LassoOptions options_;
  double l1_max_ = 0;
  std::vector<std::vector<Key>> blocks_;
  std::vector<Key> keys_;  // the keys of all rows
};

}  // namespace hemiola
