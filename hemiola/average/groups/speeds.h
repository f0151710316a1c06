// Under the synchronisation scheme `groups` (groups.h), workers average their models in small
// groups. This class runs on worker 0. It collects the step times that the groups report, and
// decides when to regroup the workers by speed.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "hemiola/average/groups/plan.h"

namespace hemiola {

struct StepTime {
  WorkerId worker;
  float seconds = 0;  // of a step, without waiting; 0: unknown
};

class GroupSpeeds {
 public:
  // `enough` is how many members of a group must have finished a step before the group averages.
  GroupSpeeds(GroupPlan plan, uint32_t enough, uint64_t seed);

  // Records the times of one group, unless they were measured under a different plan (assignment of
  // workers to groups); the argument `plan` is that plan's number. Returns true if it has found a
  // better plan, which plan() returns from then on; all speeds must then be measured again. Throws
  // std::runtime_error for an unknown worker.
  bool report(uint32_t plan, std::span<const StepTime> times);

  const GroupPlan& plan() const { return plan_; }
  const std::string& reason() const { return reason_; }  // of the last decision

 private:
  GroupPlan plan_;
  const uint32_t enough_;
  const uint64_t seed_;
  std::vector<double> step_seconds_;  // by worker
  std::string reason_;
};

}  // namespace hemiola
