// A warm-up of the learning rate for rows that many workers change at the same time.
//
// AdaGrad's first updates to a row are its largest. Workers do not see each other's latest updates,
// so a row that is in most batches gets the same large update many times over, and the model may
// never recover. Running AdaGrad at the owner does not suffice, since the gradients are still
// stale.
//
// If a row has had t updates and c more are unseen, its rate is multiplied by t / (t + c^2).
// AdaGrad's updates shrink as 1 / sqrt(t), so the c updates together are at most half as large as
// the first update of a single process. Both t and c are estimated from the row's frequency in the
// data, without communication. Rows with c >= 1 are *hot*; the others keep the full rate.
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
  // uses[k] is how often row k occurs in an epoch, which has `steps` steps over all workers.
  HotRowWarmup(std::span<const float> uses, uint64_t steps, uint32_t workers);

  // The factor on the row's learning rate. The run's steps are counted from 1, over all workers.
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
