// Neural network classifiers: softmax regression, multilayer perceptrons, and small convolutional
// nets for images.
//
// Each layer has a table: "conv1", "conv2", ..., "full1", ..., and "output". shape.h describes
// their rows, in which the optimiser's state follows the parameters.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "models/dense/batches.h"
#include "models/dense/rows.h"
#include "models/optimizer.h"
#include "models/schedule.h"
#include "models/step_scaling.h"
#include "models/task.h"

namespace hemiola {

struct DenseOptions {
  std::vector<uint32_t> filters;  // output channels of each convolutional layer
  std::vector<uint32_t> hidden;   // outputs of each fully connected layer except the last
  Optimizer optimizer = Optimizer::sgd;
  float momentum = 0;  // for sgd
  bool nesterov = false;
  float rate = 0;  // the learning rate; 0: default_rate()
  RateSchedule schedule;
  float l2 = 0;       // weight decay, also for biases
  float clip = 0;     // the largest norm of a step's gradient; 0: no clipping
  float dropout = 0;  // the fraction of the hidden layers' outputs that a step drops
  // For a single process. Each worker's batch size is derived from it (models/step_scaling.h).
  uint32_t batch = 64;
  DenseAugmentation augmentation;
  uint32_t workers = 1;     // the threads on all nodes; determines the number of blocks
  Parallelism parallelism;  // scales `batch` and `rate`
  uint64_t seed = 1;

  float default_rate() const {
    if (optimizer == Optimizer::adam) return 0.001f;
    return optimizer == Optimizer::adagrad ? 0.01f : momentum > 0 ? 0.02f : 0.1f;
  }
};

struct DenseData {
  DenseImages train, test;  // must outlive the task
  DenseImageShape shape;
  uint32_t classes = 0;
};

struct DenseInput {
  std::unique_ptr<const DenseExamples> train, test;
  DenseImageShape shape;  // tabular data: one pixel with a channel for each feature
  uint32_t classes = 0;
  // How an example is converted into an input. Predictions need this, so it is saved with the
  // model.
  std::map<std::string, double> facts;
  std::string columns_text;
  // The first table's rows: the features, then the bias. Empty for images.
  std::vector<RowKind> rows;
};

// Computes accuracy and log_loss from three sums: the correct predictions, the losses and the
// examples. Returns an empty list if there are no examples.
std::vector<Metric> dense_metrics(std::span<const double> sums);

class DenseTask : public Task {
 public:
  // Throws Error for invalid data or settings.
  DenseTask(const DenseData& images, const DenseOptions& options);
  DenseTask(DenseInput input, const DenseOptions& options);

  std::vector<TableSpec> tables() const override;
  // They are height, width, channels, classes and convolutions. For images, mean_C and deviation_C
  // normalise the pixel values (0 to 255) of channel C.
  std::map<std::string, double> facts() const override;
  void known(const std::function<void(std::string_view)>& write) const override {
    if (!input_.columns_text.empty()) write(input_.columns_text);
  }
  std::vector<std::vector<RowKind>> row_kinds() const override { return {input_.rows}; }
  // Plans for DenseOptions::workers, and ignores the argument.
  BlockPlan plan(uint32_t workers) const override;
  // Returns the cross-entropy. Throws Error if it is not finite.
  LossSum train(const Work& work, Parameters& params) const override;

  double baseline_loss() const override;  // the loss of uniform guessing: log(classes)
  MergePlan merge_plan() const override;

  uint32_t evaluation_parts() const override;
  size_t metric_sums() const override { return 3; }
  void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const override;
  std::vector<Metric> metrics(std::span<const double> sums) const override {
    return dense_metrics(sums);
  }

  const std::vector<DenseLayer>& layers() const { return layers_; }

 private:
  // The first example of a block. Blocks begin at the start of a batch.
  size_t begin_of(size_t block) const;

  DenseOptions options_;
  DenseInput input_;
  std::vector<DenseLayer> layers_;
  size_t blocks_;
};

}  // namespace hemiola
