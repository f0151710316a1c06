// The base class for training a linear model under any loss. A Task is a model together with its
// training data. This class defines the table (matrix) of parameters, and how nodes combine their
// changes to it under the synchronisation scheme `merge`. That is a variant of local SGD, in which
// each node trains its own copy of the table and frequently used rows are combined (*merged*) more
// often than others.
//
// The only table, "weights", has a row for each feature and then one for the bias. A row has a
// weight for each output of the model. With AdaGrad it also has one sum of squared gradients, which
// these weights share. The subclasses, LinearTask for one output and SoftmaxTask for many classes,
// differ in how they compute a training step. options.h compares them.
#pragma once

#include <utility>
#include <vector>

#include "models/step_scaling.h"
#include "models/task.h"

namespace hemiola {

class WeightsTask : public Task {
 public:
  // Says what each range of the table's rows stands for, and gives its length. When training
  // resumes from a checkpoint on data with more features, this tells which saved row belongs to
  // which new row.
  std::vector<std::vector<RowKind>> row_kinds() const final {
    return {{{"feature", features_}, {"bias", 1}}};
  }

 protected:
  explicit WeightsTask(uint32_t features) : features_(features) {}

  // Describes the table. `first_squares` is the initial value of AdaGrad's sums, which are the
  // optimiser's state in a row.
  TableSpec weights_table(uint32_t outputs, bool adagrad, float first_squares) const {
    TableSpec spec;
    spec.name = "weights";
    spec.rows = features_ + 1;
    spec.value_columns = outputs;
    spec.row_length = outputs + (adagrad ? 1 : 0);
    spec.init.state = first_squares;
    return spec;
  }

  // Returns the plan for `merge`: the nodes' changes to a row are added up, and the sum is scaled
  // down so that it does not overshoot. The scale is computed from AdaGrad's sums and from `rate`,
  // which is the learning rate times the subclass's estimate of how many of an example's features
  // carry the same information. The weights of such features all correct the same error. `uses`
  // says for each row how many examples have its feature.
  //
  // In the result, `times` says how often per epoch each row is merged, which is
  // sqrt(uses / kUsesForOneMerge). `examples` is how many examples a node must process between two
  // merges for the cost of merging to be negligible.
  static MergePlan adagrad_merge_plan(float rate, std::vector<float> uses) {
    constexpr float kUsesForOneMerge = 5;  // merging less often gives a worse model
    return {.rule = MergePlan::Rule::adagrad,
            .rate = rate,
            .examples = 32768,
            .times = {merges_per_epoch(std::move(uses), kUsesForOneMerge)}};
  }

  const uint32_t features_;  // the number of features
};

}  // namespace hemiola
