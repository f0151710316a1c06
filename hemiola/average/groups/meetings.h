// Detects when a group of workers that average their models (groups.h) has split into parts that
// never average with each other.
//
// A round of averaging need not wait for all members. If half of a group is enough, two halves may
// alternate for ever and drift apart. Exchanges with other groups do not help, because they move
// both halves alike. The worker that coordinates the group therefore tracks which members have met
// in a round, directly or through others, and delays a round that would prolong a split.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

namespace hemiola {

class GroupMeetings {
 public:
  explicit GroupMeetings(uint32_t members);

  // Records that these members, given by their indices in the group, take part in a round.
  void met(std::span<const uint32_t> members);

  // True if the group has split: these members have only met each other, and the absent ones only
  // each other. The round should then wait for one of the absent. It is never true if a round needs
  // more than half of the group. A single slow member does not count as a split either: at least
  // two of the absent members must have met each other.
  bool apart(std::span<const uint32_t> members) const;

 private:
  // The history is cleared when all members have met, or after kLongest * members rounds.
  static constexpr uint32_t kLongest = 4;

  // By member: the lowest member that it has met, directly or not.
  std::vector<uint32_t> component_;
  uint32_t rounds_ = 0;  // since the history was cleared
};

}  // namespace hemiola
