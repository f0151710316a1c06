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
  float seconds = 0;  // the duration of a step, without waiting for other workers; 0: unknown
};

class GroupSpeeds {
 public:
  // `plan` is the initial assignment of workers to groups. `quorum` is how many members of a group
  // must have finished a step before the group averages. `seed` is for breaking ties between
  // equally fast workers at random.
  GroupSpeeds(GroupPlan plan, uint32_t quorum, uint64_t seed);

  // Stores the step times of one group. Plans are numbered, and the argument `plan` is the number
  // of the one under which the times were measured; they are ignored unless that is the current
  // plan. Returns true if the times have led to a new plan, which requires an estimated gain of at
  // least 10% in steps per second. plan() then returns the new plan, and all speeds must be
  // measured again. Throws InvalidMessage for an unknown worker or an invalid time.
  bool report(uint32_t plan, std::span<const StepTime> times);

  const GroupPlan& plan() const { return plan_; }
  // Explains in words why the workers were or were not regrouped in the last call of report() that
  // was not ignored.
  const std::string& reason() const { return reason_; }

 private:
  GroupPlan plan_;
  const uint32_t quorum_;
  const uint64_t seed_;
  std::vector<double> step_seconds_;  // by worker
  std::string reason_;
};

}  // namespace hemiola
