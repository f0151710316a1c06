// The decisions of the scheme `groups` (groups.h), as pure functions.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <vector>

#include "hemiola/average/replicas/machine_map.h"
#include "hemiola/core/place.h"

namespace hemiola {

// The numbers of the workers in each group.
using Groups = std::vector<std::vector<uint32_t>>;

struct GroupPlan {
  uint32_t number = 0;  // 0 for the first plan, and one more after each regrouping
  Groups groups;        // each is sorted

  uint32_t group_of(WorkerId worker) const;
  WorkerId controller(uint32_t group) const { return WorkerId{groups[group][0]}; }
  auto fields() { return std::tie(number, groups); }

  friend bool operator==(const GroupPlan&, const GroupPlan&) = default;
};

// The number of each worker's *pool*. Only workers of the same pool share a group.
using Pools = std::vector<uint32_t>;

// Each machine with several nodes is a pool, so that the rounds of its groups do not cross the
// network. The other machines form one pool together.
Pools pools_of(const Place& place, const MachineMap& machines);

// Divides each pool into as few groups of at most `members` as possible, with sizes that differ by
// at most one. Consecutive workers share a group, so the workers of one node tend to stay together.
// REQUIRES: there is a worker, and members > 0.
GroupPlan first_plan(const Pools& pools, uint32_t members);

// A plan with the same group sizes in which a pool's workers of similar speed share a group. Ties
// are broken at random. REQUIRES: `step_seconds` has the duration of a training step for each
// worker, and each group of `before` is within a pool.
GroupPlan plan_by_speed(const GroupPlan& before, const Pools& pools,
                        std::span<const double> step_seconds, uint64_t seed);

// Whether each of the n workers is in exactly one group.
bool valid_plan(const GroupPlan& plan, uint32_t n);

// The throughput of all workers together, if each waits for `quorum` members of its group.
double steps_per_second(const GroupPlan& plan, uint32_t quorum,
                        std::span<const double> step_seconds);

struct Regrouping {
  std::optional<GroupPlan> plan;
  std::string reason;
};

inline constexpr double kMinRegroupingSpeedup = 1.1;
// Returns a new plan if grouping workers by speed is worthwhile, and the reason in either case. A
// step time of 0 means that it has not been measured yet.
Regrouping decide_regrouping(const GroupPlan& plan, const Pools& pools, uint32_t quorum,
                             std::span<const double> step_seconds, uint64_t seed);

struct GroupState {
  uint32_t members = 0;
  uint32_t ready = 0;
  uint32_t idle = 0;
  uint32_t quorum = 0;
  // See meetings.h. In a split group, reaching `quorum` does not start a round.
  bool is_split = false;
  bool mean_requested = false;  // another group waits for the mean of this group's models
  bool timed_out = false;       // see GroupSettings::patience
};

struct CloseDecision {
  bool close = false;
  std::string reason;
};

// Decides whether to stop waiting for further members ("close") and begin a round. Idle members
// take part in every round. If no member is ready, a round begins only when all are idle and
// another group needs their mean.
CloseDecision decide_close(const GroupState& state);

// Pairs the groups at random. Returns `group` itself if it has no partner in this round.
uint32_t trade_partner(uint32_t group, uint32_t groups, uint64_t round, uint64_t seed);

struct Block {
  size_t from = 0, count = 0;
  size_t end() const { return from + count; }

  friend bool operator==(const Block&, const Block&) = default;
};

// One of `parts` nearly equal ranges. Some are empty if there are more parts than values.
Block block_of(size_t values, size_t index, size_t parts);
Block overlap(const Block& a, const Block& b);

}  // namespace hemiola
