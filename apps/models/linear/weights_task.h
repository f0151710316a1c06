// The base class for training a linear model under any loss. It defines the table of parameters,
// and how nodes merge their copies of it under the scheme `merge`, a variant of local SGD.
//
// The only table, "weights", has a row for each feature and then one for the bias. A row has a
// weight for each output, and with AdaGrad one sum of squared gradients for all of them. The
// subclasses differ in how they compute a step; options.h says why.
#pragma once

#include <utility>
#include <vector>

#include "models/step_scaling.h"
#include "models/task.h"

namespace hemiola {

class WeightsTask : public Task {
 public:
  // What the rows stand for, so that a resumed run can match them if the data have grown.
  std::vector<std::vector<RowKind>> row_kinds() const final {
    return {{{"feature", features_}, {"bias", 1}}};
  }

 protected:
  explicit WeightsTask(uint32_t features) : features_(features) {}

  // `first_squares` is the value at which AdaGrad's sums start.
  TableSpec weights_table(uint32_t outputs, bool adagrad, float first_squares) const {
    TableSpec spec;
    spec.name = "weights";
    spec.rows = features_ + 1;
    spec.value_columns = outputs;
    spec.row_length = outputs + (adagrad ? 1 : 0);
    spec.init.state = first_squares;
    return spec;
  }

  // `rate` is the learning rate, times the number of rows that move one example's prediction in the
  // same direction. `uses` says for each row how many examples have its feature. Rows with more
  // uses are merged more often.
  static MergePlan adagrad_merge_plan(float rate, std::vector<float> uses) {
    constexpr float kUsesBetweenMerges = 5;  // with 50, 16 nodes learn 3 % worse
    return {.rule = MergePlan::Rule::adagrad,
            .rate = rate,
            .examples = 32768,
            .times = {merges_for(std::move(uses), kUsesBetweenMerges)}};
  }

  const uint32_t features_;
};

}  // namespace hemiola
