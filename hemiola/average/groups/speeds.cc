#include "hemiola/average/groups/speeds.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "hemiola/average/replicas/messages.h"

namespace hemiola {

GroupSpeeds::GroupSpeeds(GroupPlan plan, Pools pools, uint32_t quorum, uint64_t seed)
    : plan_(std::move(plan)),
      pools_(std::move(pools)),
      quorum_(quorum),
      seed_(seed),
      step_seconds_(pools_.size()) {}

bool GroupSpeeds::report(uint32_t plan, std::span<const StepTime> times) {
  for (const StepTime& t : times) {
    const bool is_valid = t.worker.value < step_seconds_.size() && std::isfinite(t.seconds);
    if (!is_valid || t.seconds < 0) refuse("an invalid worker speed");
  }
  if (plan != plan_.number) return false;
  for (const StepTime& t : times) {
    if (t.seconds > 0) step_seconds_[t.worker.value] = t.seconds;
  }
  Regrouping decision = decide_regrouping(plan_, pools_, quorum_, step_seconds_, seed_);
  reason_ = std::move(decision.reason);
  if (!decision.plan) return false;
  plan_ = std::move(*decision.plan);
  std::fill(step_seconds_.begin(), step_seconds_.end(), 0.0);
  return true;
}

}  // namespace hemiola
