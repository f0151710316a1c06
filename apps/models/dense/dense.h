// Neural network classifiers: softmax regression, multilayer perceptrons, and small convolutional
// nets for images.
//
// There is one table (a matrix of parameters) for each layer: "conv1", "conv2", ... for the
// convolutional layers, "full1", ... for the fully connected hidden layers, and "output". shape.h
// describes their rows. In each row the parameters are followed by the optimiser's state for them,
// whose size dense_state_size() in kernels.h gives. The prefix Dense refers to this family of
// models.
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
  // The warm-up and the decay of the learning rate.
  RateSchedule schedule;
  float l2 = 0;       // weight decay, also for biases
  float clip = 0;     // the largest norm of a step's gradient; 0: no clipping
  float dropout = 0;  // the fraction of the hidden layers' outputs that a step drops
  // The batch size if the job is a single process. Otherwise each worker's batch size is derived
  // from it (models/step_scaling.h).
  uint32_t batch = 64;
  DenseAugmentation augmentation;
  // The examples are divided into *blocks*, the parts that are assigned to one worker at a time.
  uint32_t workers = 1;     // the threads on all nodes; determines the number of blocks
  Parallelism parallelism;  // how the workers synchronise; used to scale `batch` and `rate`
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

// The training input of a neural network, whether it came from images, tabular data or sparse
// feature vectors.
struct DenseInput {
  std::unique_ptr<const DenseExamples> train, test;
  DenseImageShape shape;  // tabular data: one pixel with a channel for each feature
  uint32_t classes = 0;
  // How an example is converted into an input. This is saved with the model, because predictions
  // need it: `facts` are named numbers, such as the size of an image, and `columns_text` describes
  // the columns of tabular data.
  std::map<std::string, double> facts;
  std::string columns_text;
  // Divides the first table into named ranges of rows (RowKind): one range with a row for each
  // feature, and one with the row of the bias. A run that resumes from a checkpoint needs them to
  // find its rows among the saved ones. For images the vector is empty.
  std::vector<RowKind> rows;
};

// Computes accuracy and log_loss from three sums: the correct predictions, the losses and the
// examples. Returns an empty list if there are no examples.
std::vector<Metric> dense_metrics(std::span<const double> sums);

// Implements Task, the interface through which a model is trained and evaluated (models/task.h).
class DenseTask : public Task {
 public:
  // Throws Error for invalid data or settings.
  DenseTask(const DenseData& images, const DenseOptions& options);
  DenseTask(DenseInput input, const DenseOptions& options);

  std::vector<TableSpec> tables() const override;
  // The numbers that are saved with the model: height, width, channels, classes and convolutions
  // (the number of convolutional layers). For images there are also mean_C and deviation_C, which
  // normalise the pixel values (0 to 255) of channel C.
  std::map<std::string, double> facts() const override;
  // Writes DenseInput::columns_text, the text that is saved with the model.
  void known(const std::function<void(std::string_view)>& write) const override {
    if (!input_.columns_text.empty()) write(input_.columns_text);
  }
  // What the rows of each table stand for. Only the first table has an entry, DenseInput::rows.
  std::vector<std::vector<RowKind>> row_kinds() const override { return {input_.rows}; }
  // Divides the examples into blocks, for DenseOptions::workers workers. The argument is ignored.
  BlockPlan plan(uint32_t workers) const override;
  // Trains on the block that `work` names, and updates the tables through `params`. The loss is the
  // cross-entropy. Throws Error if it is no longer finite.
  LossSum train(const Work& work, Parameters& params) const override;

  double baseline_loss() const override;  // the loss of uniform guessing: log(classes)
  // How nodes combine their updates with the setting sync.scheme = merge, a variant of local SGD.
  MergePlan merge_plan() const override;

  // Evaluation is split into parts, each of which adds to the three sums of dense_metrics().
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
