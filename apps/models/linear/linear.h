// Linear models with one output on sparse examples: binary logistic regression and least squares,
// trained by stochastic gradient descent. options.h has an overview of all losses.
//
// The objective is mean loss + l1 |w| + l2 / 2 |w|^2, without penalties for the bias. The weights
// are the rows of a *table* (a matrix of parameters), one row for each feature. To keep updates
// sparse, an example applies the penalties only to its own features, scaled by (all examples /
// examples with that feature). Over an epoch each weight thus receives its full penalty.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "hemiola/io/big_array.h"
#include "models/linear/blocks.h"
#include "models/linear/fetch.h"
#include "models/linear/options.h"
#include "models/linear/pass.h"
#include "models/linear/weights_task.h"

namespace hemiola {

// The training and test examples, and what the saved model must know about them. A SparseSpans
// is a view of examples in compressed sparse row (CSR) form.
struct LinearData {
  SparseSpans train;  // must outlive the task, like `test`
  SparseSpans test;
  uint32_t features = 0;                // the number of features
  std::map<std::string, double> facts;  // numbers saved with the model, such as the mean label
  std::string form;                     // the format of the training data, saved with the model
  float unit = 1;  // the standard deviation of numeric labels, which scales AdaGrad's steps
};

// Statistics of the data. They are cached on disk, because computing them reads all examples.
struct LinearCounts {
  BigArray<uint32_t> uses;  // for each feature, the number of training examples that have it
  uint64_t longest = 0;     // the largest number of features in one example

  template <class Fields>  // lists the fields that the disk cache stores (data_cache.h)
  void fields(Fields& f) {
    f("uses", uses), f("longest", longest);
  }
};

// Fills `counts`. Throws Error if an example's feature indices are out of range or not strictly
// ascending, or if the loss is logistic and a label is neither -1 nor 1.
void count(const LinearData& data, const LinearOptions& options, LinearCounts& counts);

// The model together with its training data, in the form that the generic training loop runs. The
// base class has what is common to all losses, such as the layout of the table.
class LinearTask : public WeightsTask {
 public:
  // REQUIRES: the loss is logistic or squared. Throws Error if the learning rate or l1 is negative,
  // or if there are no examples.
  LinearTask(const LinearData& data, const LinearOptions& options, const LinearCounts& counts);
  // The same, but computes the counts itself.
  LinearTask(const LinearData& data, const LinearOptions& options);

  std::vector<TableSpec> tables() const override;
  std::map<std::string, double> facts() const override { return data_.facts; }
  // How nodes combine their updates under the synchronisation scheme `merge`, a variant of local
  // SGD that combines (merges) frequently used rows more often than others.
  MergePlan merge_plan() const override;
  // Writes a description of the training data's format. It is saved with the model, so that the
  // input for predictions can be read in the same way.
  void known(const std::function<void(std::string_view)>& write) const override {
    write(data_.form);
  }
  // Divides the examples into blocks (units of work), which do not depend on the number of workers.
  BlockPlan plan(uint32_t workers) const override;
  // Data on disk are loaded a block ahead, so a worker must know its next block.
  bool looks_ahead() const override { return data_.train.on_disk != nullptr; }
  // Trains on the block that `work` names, accessing the table through `params`, and returns the
  // block's summed loss. Throws Error if the loss is no longer finite.
  LossSum train(const Work& work, Parameters& params) const override;

  // The loss of a trivial model that always predicts the mean label, or the frequency of each
  // class.
  double baseline_loss() const override;

  // The metrics are log_loss, auc and accuracy for the logistic loss, and rmse for the squared loss
  // (the class LinearQuality computes them). With l1 there is also `nonzeros`, the number of
  // weights that are not 0. An evaluation is divided into parts, which workers compute separately.
  // evaluate() adds the results of one part to `sums`, which has metric_sums() elements, and
  // metrics() gets the totals over all parts.
  uint32_t evaluation_parts() const override;
  size_t metric_sums() const override;
  void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const override;
  std::vector<Metric> metrics(std::span<const double> sums) const override;

  // The value of the objective (see above) on the training data.
  double objective(Parameters& params) const;

 private:
  // The learning rate and the penalties for a block.
  LinearStep step_for(const Work& work) const;
  // The indices of a block's examples, in this epoch's shuffled order.
  std::vector<uint32_t> examples_of(uint32_t block, uint32_t epoch) const;
  double train_batches(std::span<const uint32_t> examples, const LinearStep& step,
                       Parameters& params) const;
  // Trains on the first `count` examples of `batch` and returns their loss. The later examples are
  // there only so that their data can be prefetched. `rows` has the addresses of the weights, and
  // numbers(i) gives the indices in it of the features of example i. `latches` are the locks of the
  // rows, and `pass` computes the model's output and the update of one example.
  template <class Numbers>
  double train_batch(std::span<const uint32_t> batch, size_t count, const LinearPass::Rows& rows,
                     Numbers numbers, Latches& latches, LinearPass& pass) const;
  // for_scores() calls `use` with the model's output for each example in [begin, end), and
  // for_weights() calls it with each weight in that range.
  template <class Use>
  void for_scores(const SparseSpans& data, size_t begin, size_t end, Parameters& params,
                  Use use) const;
  template <class Use>
  void for_weights(size_t begin, size_t end, Parameters& params, Use use) const;

  LinearOptions options_;
  LinearData data_;
  ExampleBlocks blocks_;          // which examples are in which block
  const LinearKernels& kernels_;  // the inner loops
  size_t longest_;                // the largest number of features in one example
  // By feature, the number of examples that have it. It is only filled under the scheme `merge`.
  std::vector<uint32_t> uses_;
  // By feature, the scale of its penalties (see the top of this file). Empty if l1 and l2 are 0.
  std::vector<float> penalty_;
};

}  // namespace hemiola
