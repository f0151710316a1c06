// Detects when a group of workers that average their models (groups.h) has split into parts that
// never average with each other.
//
// A round of averaging need not wait for all members. If half of a group is enough for a round, two
// halves may take turns for ever, and their models drift apart. Averaging with other groups does
// not help, because it changes the models of both halves alike. The worker that coordinates the
// group therefore tracks which members have met, and delays a round that would prolong a split. Two
// members have *met* if they have taken part in the same round, or are linked by a chain of members
// that have.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

namespace hemiola {

class GroupMeetings {
 public:
  // `members` is the size of the group.
  explicit GroupMeetings(uint32_t members);

  // Records that these members, given by their indices in the group, take part in a round.
  void record_round(std::span<const uint32_t> members);

  // The argument lists the members that are *ready* for the next round: they wait for it, or have
  // no training work left. The others are *absent*. Returns true if the group has split: the ready
  // members have all met each other, and at least two absent members have met each other but none
  // of the ready ones. The round should then wait for an absent member. A single absent member is
  // thus no split, and a round is never delayed if every round has more than half of the group.
  bool is_split(std::span<const uint32_t> members) const;

 private:
  // The history of who has met whom is cleared when all members have met, or after
  // (kHistoryRoundsPerMember * the size of the group) rounds.
  static constexpr uint32_t kHistoryRoundsPerMember = 4;

  // For each member: the lowest index among itself and the members that it has met.
  std::vector<uint32_t> component_;
  uint32_t rounds_ = 0;  // since the history was cleared
};

}  // namespace hemiola
