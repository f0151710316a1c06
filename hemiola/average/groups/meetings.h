// Detects when a group has split into parts that never average with each other.
//
// If half of a group is enough for a round, two halves may take turns for ever and drift apart.
// Trades do not help, because they change both halves alike. Two members have *met* if they have
// taken part in the same round, or are linked by a chain of members that have.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

namespace hemiola {

class GroupMeetings {
 public:
  explicit GroupMeetings(uint32_t members);

  // `members` are indices in the group.
  void record_round(std::span<const uint32_t> members);

  // Whether `members` have all met each other, while at least two others have met each other but
  // none of `members`. A round of `members` should then wait for one of the others. This never
  // happens if every round has more than half of the group.
  bool is_split(std::span<const uint32_t> members) const;

 private:
  static constexpr uint32_t kHistoryRoundsPerMember = 4;

  // For each member: the lowest index among itself and the members that it has met.
  std::vector<uint32_t> component_;
  uint32_t rounds_ = 0;  // since the history was cleared
};

}  // namespace hemiola
