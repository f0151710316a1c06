// A warm-up of the learning rate for those rows of a table (a matrix of parameters, such as
// embeddings) that many workers change at the same time.
//
// AdaGrad's first updates to a row are its largest. A single process sees the result of each update
// and corrects it with the next. Workers that share a table do not see each other's latest updates,
// so a row that is in most batches gets the same large update many times over, and the model may
// never recover. It does not suffice to let the node that stores the row run AdaGrad, because the
// workers still compute their gradients from stale values.
//
// Suppose that a row has had t updates, and that c more are under way which a worker cannot see.
// Its learning rate is then multiplied by t / (t + c^2). AdaGrad's updates shrink as 1 / sqrt(t),
// so the c updates together are at most half as large as the first update of a single process. Both
// t and c are estimated from how often the row occurs in the data, so that nodes need not
// communicate. Rows with c >= 1 are called *hot*. The others, which are nearly all rows of a large
// table, keep the full rate.
#pragma once

#include <cstdint>
#include <span>
#include <unordered_map>

#include "hemiola/core/types.h"

namespace hemiola {

class HotRowWarmup {
 public:
  // Has no hot rows, so at() always returns 1.
  HotRowWarmup() = default;
  // uses[k] is how often row k occurs in an epoch. `steps` is the number of training steps
  // (batches) in an epoch, summed over all `workers`.
  HotRowWarmup(std::span<const float> uses, uint64_t steps, uint32_t workers);

  // The factor on the learning rate of a row in training step number `step` of the run. Steps are
  // counted from 1, over all workers.
  float at(Key key, uint64_t step) const {
    const auto hot = half_rate_steps_.find(key.value);
    if (hot == half_rate_steps_.end()) return 1;
    return static_cast<float>(step) / (static_cast<float>(step) + hot->second);
  }

 private:
  // For each hot row, the training step in which it reaches half of the learning rate.
  std::unordered_map<uint64_t, float> half_rate_steps_;
};

}  // namespace hemiola
