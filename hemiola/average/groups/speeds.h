// Collects the groups' step times on worker 0, and decides when to regroup the workers by speed.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "hemiola/average/groups/plan.h"

namespace hemiola {

struct StepTime {
  WorkerId worker;
  float seconds = 0;  // the duration of a step, without waiting for other workers; 0: unknown
};

class GroupSpeeds {
 public:
  GroupSpeeds(GroupPlan plan, Pools pools, uint32_t quorum, uint64_t seed);

  // Ignores the times unless `plan` is the number of the current plan. Returns true if they have
  // led to a new plan(), after which all speeds must be measured again. Throws InvalidMessage for
  // an unknown worker or an invalid time.
  bool report(uint32_t plan, std::span<const StepTime> times);

  const GroupPlan& plan() const { return plan_; }
  // Why the last report() that was not ignored did or did not regroup.
  const std::string& reason() const { return reason_; }

 private:
  GroupPlan plan_;
  const Pools pools_;
  const uint32_t quorum_;
  const uint64_t seed_;
  std::vector<double> step_seconds_;  // by worker
  std::string reason_;
};

}  // namespace hemiola
