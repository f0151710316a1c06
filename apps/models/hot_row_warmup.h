// A warm-up of the learning rate for those rows of a table (a matrix of parameters, such as
// embeddings) that many workers change at the same time.
//
// AdaGrad's first steps on a row are its longest. A single process sees the result of each step and
// corrects it with the next. Workers that share a table do not see each other's latest steps, so a
// row that is in most batches takes the same long step many times over, and the model may never
// recover. It does not suffice to let the node that stores the row run AdaGrad, because the
// gradients are just as stale.
//
// Suppose that a row has had t updates, and that c more are under way which a worker cannot see.
// Its learning rate is then multiplied by t / (t + c^2). AdaGrad's steps shrink as 1 / sqrt(t), so
// the c steps together are at most half as long as the first step of a single process. Both t and c
// are estimated from how often the row occurs in the data, so that nodes need not communicate. The
// rows that this affects are called *hot*. Rows with c < 1, which are nearly all rows of a large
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
