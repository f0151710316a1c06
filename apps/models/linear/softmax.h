// Multinomial logistic regression on sparse, weighted examples. Like scikit-learn it minimises
//
//   c * (sum of example's weight * log loss) + |w|^2 / 2,
//
// without a penalty for the bias. It uses AdaGrad with a learning rate that falls linearly to 0. A
// row has a weight for each class, but with two classes only for the second.
//
// Updates are scaled by the root mean square of each feature's values, and a feature that all
// examples have is centred. Neither changes the minimum, and the user need not scale features.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "data/tabular/example_arrays.h"
#include "models/linear/blocks.h"
#include "models/linear/options.h"
#include "models/linear/weights_task.h"

namespace hemiola {

// What predictions need besides the weights. text() serialises it as a line with the classes, then
// a line "FEATURE CENTRE" for each centre that is not 0. parse() reads that text.
struct SoftmaxForm {
  std::vector<float> classes;  // the labels, in ascending order
  std::vector<float> centre;   // by feature: what is subtracted from its values

  static SoftmaxForm parse(const std::string& text, uint32_t features);
  std::string text() const;
  size_t columns() const { return classes.size() == 2 ? 1 : classes.size(); }
  size_t class_of(float label) const;  // its index; classes.size() if the label is unknown
};

// Replaces the scores of the classes by their probabilities (the softmax function).
void to_probabilities(std::span<float> scores);

// Computes the metrics log_loss and accuracy from kSums running sums over the examples.
struct SoftmaxQuality {
  static constexpr size_t kSums = 3;  // the number of examples, log loss, correct predictions
  // Ignores an example whose `true_class` is out of range.
  static void add(std::span<double> sums, std::span<const float> probabilities, size_t true_class);
  static std::vector<Metric> metrics(std::span<const double> sums);
};

class SoftmaxTask : public WeightsTask {
 public:
  // REQUIRES: the examples outlive the task, and options.schedule.epochs is set. Throws Error if
  // the training set has fewer than 2 or more than 4096 different labels, or if all its examples
  // have the weight 0.
  SoftmaxTask(ExampleRows train, ExampleRows test, const LinearOptions& options);
  SoftmaxTask(const WeightedExamples& data, const LinearOptions& options)
      : SoftmaxTask(ExampleRows(data.train, data.weight), ExampleRows(data.test), options) {}

  std::vector<TableSpec> tables() const override;
  void known(const std::function<void(std::string_view)>& write) const override {
    write(form_.text());
  }
  MergePlan merge_plan() const override;
  BlockPlan plan(uint32_t workers) const override;
  LossSum train(const Work& work, Parameters& params) const override;

  uint32_t evaluation_parts() const override;
  size_t metric_sums() const override { return SoftmaxQuality::kSums; }
  void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const override;
  std::vector<Metric> metrics(std::span<const double> sums) const override {
    return SoftmaxQuality::metrics(sums);
  }

  const SoftmaxForm& form() const { return form_; }
  const ExampleRows& examples() const { return train_; }

 private:
  struct Feature {
    float inverse_scale = 1;  // 1 / d, where d is the root mean square of its centred values
    // The L2 penalty is divided among the examples that have the feature. This is its coefficient
    // for one example, when the feature's values are divided by d:
    // 1 / (uses * d^2 * c * mean_weight_).
    float penalty = 0;
    float uses = 0;  // the number of training examples that have it
  };
  // One feature of an example, with its row of weights.
  struct Entry {
    float* row;
    float value;  // centred, but not divided by d
    uint32_t feature;
  };

  void find_classes();
  void compute_feature_statistics();
  const ExampleRows& evaluation_set() const { return test_.rows() > 0 ? test_ : train_; }
  template <class Use>
  void for_probabilities(const ExampleRows& set, std::span<const uint32_t> examples, Access access,
                         Parameters& params, Use use) const;
  // One AdaGrad step. `slopes` are the derivatives of the loss with respect to the scores.
  void learn(std::span<const Entry> entries, std::span<const float> slopes, float rate,
             Latches& latches) const;

  const ExampleRows train_, test_;
  LinearOptions options_;
  const ExampleBlocks blocks_;
  const float entries_per_example_;  // the mean number of features of an example, plus 1 (the bias)
  float mean_weight_ = 1;            // the mean of the training examples' weights
  SoftmaxForm form_;
  std::vector<Feature> feature_statistics_;  // for each feature, and then for the bias
  std::vector<Key> centred_;                 // features whose centre is not 0
};

}  // namespace hemiola
