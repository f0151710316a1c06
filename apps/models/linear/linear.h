// Binary logistic regression and least squares on sparse examples, by stochastic gradient descent.
//
// The objective is mean loss + l1 |w| + l2 / 2 |w|^2, without penalties for the bias. To keep
// updates sparse, an example applies the penalties only to its own features, scaled by (all
// examples / examples with that feature). Over an epoch each weight thus receives its full penalty.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "hemiola/unstable/io/big_array.h"
#include "models/linear/blocks.h"
#include "models/linear/fetch.h"
#include "models/linear/options.h"
#include "models/linear/pass.h"
#include "models/linear/weights_task.h"

namespace hemiola {

struct LinearData {
  SparseSpans train;  // must outlive the task, like `test`
  SparseSpans test;
  uint32_t features = 0;
  std::map<std::string, double> facts;  // numbers saved with the model, such as the mean label
  std::string form;                     // the format of the training data, saved with the model
  float unit = 1;  // the standard deviation of numeric labels, which scales AdaGrad's steps
};

// Statistics of the data. They are cached on disk, because computing them reads all examples.
struct LinearCounts {
  BigArray<uint32_t> uses;  // for each feature, the number of training examples that have it
  uint64_t longest = 0;     // the largest number of features in one example
  uint64_t positives = 0;   // training examples with a positive label

  template <class Fields>
  void fields(Fields& f) {
    f("uses", uses), f("longest", longest), f("positives", positives);
  }
};

// Fills `counts`. Throws Error if an example's feature indices are out of range or not strictly
// ascending, or if the loss is logistic and a label is neither -1 nor 1.
void count(const LinearData& data, const LinearOptions& options, LinearCounts& counts);

class LinearTask : public WeightsTask {
 public:
  // REQUIRES: the loss is logistic or squared. Throws Error if the learning rate or l1 is negative,
  // or if there are no examples.
  LinearTask(const LinearData& data, const LinearOptions& options, const LinearCounts& counts);
  // The same, but computes the counts itself.
  LinearTask(const LinearData& data, const LinearOptions& options);

  std::vector<TableSpec> tables() const override;
  std::map<std::string, double> facts() const override { return data_.facts; }
  MergePlan merge_plan() const override;
  void known(const std::function<void(std::string_view)>& write) const override {
    write(data_.form);
  }
  // The blocks do not depend on the number of workers.
  BlockPlan plan(uint32_t workers) const override;
  // Data on disk are loaded a block ahead, so a worker must know its next block.
  bool looks_ahead() const override { return data_.train.on_disk != nullptr; }
  // Throws Error if the loss is not finite.
  LossSum train(const Work& work, Parameters& params) const override;

  // The loss of always predicting the mean label, or the frequency of each class.
  double baseline_loss() const override;

  // The metrics are those of LinearQuality, and with l1 also `nonzeros`.
  uint32_t evaluation_parts() const override;
  size_t metric_sums() const override;
  void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const override;
  std::vector<Metric> metrics(std::span<const double> sums) const override;

  // The value of the objective (see above) on the training data.
  double objective(Parameters& params) const;

 private:
  LinearStep step_for(const Work& work) const;
  // The indices of a block's examples, in this epoch's shuffled order.
  std::vector<uint32_t> examples_of(uint32_t block, uint32_t epoch) const;
  double train_batches(std::span<const uint32_t> examples, const LinearStep& step,
                       Parameters& params) const;
  // Trains on the first `count` examples of `batch`, and only prefetches for the others. numbers(i)
  // gives the indices in `rows` of example i's features.
  template <class Numbers>
  double train_batch(std::span<const uint32_t> batch, size_t count, const LinearPass::Rows& rows,
                     Numbers numbers, Latches& latches, LinearPass& pass) const;
  template <class Use>
  void for_scores(const SparseSpans& data, size_t begin, size_t end, Parameters& params,
                  Use use) const;
  template <class Use>
  void for_weights(size_t begin, size_t end, Parameters& params, Use use) const;

  LinearOptions options_;
  LinearData data_;
  ExampleBlocks blocks_;
  const LinearKernels& kernels_;
  size_t longest_;  // the largest number of features in one example
  // By feature, the number of examples that have it. It is only filled under the scheme `merge`.
  std::vector<uint32_t> uses_;
  // By feature, the scale of its penalties (see the top of this file). Empty if l1 and l2 are 0.
  std::vector<float> penalty_;
  // By row. Null under the squared loss, whose weights all start at 0.
  std::shared_ptr<const float> initial_weights_;
};

}  // namespace hemiola
