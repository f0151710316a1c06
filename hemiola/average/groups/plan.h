// Under the synchronisation scheme `groups` (groups.h), workers average their models in small
// groups. These pure functions make its decisions: who is in which group, when a group begins a
// round of averaging, with which other group it averages (*trades*), and whether regrouping by
// speed is worthwhile.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/core/types.h"

namespace hemiola {

// The numbers of the workers in each group.
using Groups = std::vector<std::vector<uint32_t>>;

struct GroupPlan {
  uint32_t number = 0;  // 0 for the first plan, and one more after each regrouping
  Groups groups;        // each is sorted; its first worker, the *controller*, coordinates it

  uint32_t group_of(WorkerId worker) const;
  WorkerId controller(uint32_t group) const { return WorkerId{groups[group][0]}; }

  friend bool operator==(const GroupPlan&, const GroupPlan&) = default;
};

// Divides n workers into as few groups of at most `members` as possible, with sizes that differ by
// at most one. Consecutive workers share a group, so the workers of one node tend to stay together.
// REQUIRES: n > 0, members > 0.
GroupPlan first_plan(uint32_t n, uint32_t members);

// A plan with the same group sizes in which workers of similar speed share a group. Ties are broken
// at random. REQUIRES: `step_seconds` has the duration of a training step for each worker.
GroupPlan plan_by_speed(const GroupPlan& before, std::span<const double> step_seconds,
                        uint64_t seed);

// Whether each of the n workers is in exactly one group. Used for plans received in messages.
bool valid_plan(const GroupPlan& plan, uint32_t n);

// The training steps per second of all workers together, if after each step a worker waits until
// `quorum` members of its group have finished a step.
double steps_per_second(const GroupPlan& plan, uint32_t quorum,
                        std::span<const double> step_seconds);

struct Regrouping {
  std::optional<GroupPlan> plan;
  std::string reason;
};

// A new plan must be faster by at least this factor to be worth the change.
inline constexpr double kMinRegroupingSpeedup = 1.1;
// Returns a new plan if grouping workers by speed is worthwhile, and the reason in either case. A
// step time of 0 means that it has not been measured yet.
Regrouping decide_regrouping(const GroupPlan& plan, uint32_t quorum,
                             std::span<const double> step_seconds, uint64_t seed);

// What a controller knows of its group when it decides whether to begin a round.
struct GroupState {
  uint32_t members = 0;
  uint32_t ready = 0;   // members that have finished a step and wait for a round
  uint32_t idle = 0;    // members that have run out of training data in this epoch
  uint32_t quorum = 0;  // how many members a round of averaging needs
  // The group has split: the ready and idle members have recently averaged only with each other,
  // and at least two other members only among themselves (meetings.h). Reaching `quorum` then does
  // not start a round.
  bool is_split = false;
  bool mean_requested = false;  // another group waits for the mean of this group's models
  bool timed_out = false;       // a ready member has waited for the configured timeout, if any
};

struct CloseDecision {
  bool close = false;
  std::string reason;
};

// Decides whether to stop waiting for further members ("close") and begin a round. Idle members
// take part in every round. If no member is ready, a round begins only when all are idle and
// another group needs their mean.
CloseDecision decide_close(const GroupState& state);

// The group to which `group` proposes a trade after its round of averaging number `round`, or
// `group` itself if there is none. `groups` is the number of groups. Groups are paired at random.
uint32_t trade_partner(uint32_t group, uint32_t groups, uint64_t round, uint64_t seed);

// A contiguous range of the model's parameters.
struct Block {
  size_t from = 0, count = 0;
  size_t end() const { return from + count; }

  friend bool operator==(const Block&, const Block&) = default;
};

// Cuts `values` parameters into `parts` nearly equal ranges, and returns the one with this index.
// Some are empty if there are more parts than values.
Block block_of(size_t values, size_t index, size_t parts);
Block overlap(const Block& a, const Block& b);

}  // namespace hemiola
