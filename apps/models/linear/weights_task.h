// The table and the merge plan that linear models have under any loss. The table "weights" has a
// row for each feature and then one for the bias. A row has a weight for each output, and with
// AdaGrad one sum of squared gradients that they share.
#pragma once

#include <utility>
#include <vector>

#include "models/step_scaling.h"
#include "models/task.h"

namespace hemiola {

class WeightsTask : public Task {
 public:
  std::vector<std::vector<RowKind>> row_kinds() const final {
    return {{{"feature", features_}, {"bias", 1}}};
  }

 protected:
  explicit WeightsTask(uint32_t features) : features_(features) {}

  // `first_squares` is the initial value of AdaGrad's sums.
  TableSpec weights_table(uint32_t outputs, bool adagrad, float first_squares) const {
    TableSpec spec;
    spec.name = "weights";
    spec.rows = features_ + 1;
    spec.value_columns = outputs;
    spec.row_length = outputs + (adagrad ? 1 : 0);
    spec.init.state = first_squares;
    return spec;
  }

  // `rate` is the learning rate times an estimate of how many of an example's features carry the
  // same information. `uses` says for each row how many examples have its feature.
  static MergePlan adagrad_merge_plan(float rate, std::vector<float> uses) {
    constexpr float kUsesForOneMerge = 5;  // merging less often gives a worse model
    return {.rule = MergePlan::Rule::adagrad,
            .rate = rate,
            .examples = 32768,
            .times = {merges_per_epoch(std::move(uses), kUsesForOneMerge)}};
  }

  const uint32_t features_;
};

}  // namespace hemiola
