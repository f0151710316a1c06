#include "hemiola/average/groups/meetings.h"

#include <algorithm>
#include <numeric>

namespace hemiola {

GroupMeetings::GroupMeetings(uint32_t members) : component_(members) {
  std::iota(component_.begin(), component_.end(), 0u);
}

// Clears the history when all members have met, so that they must meet again. It is also cleared
// after some rounds, because if one member never takes part they never all meet, and the others
// could then split unnoticed.
void GroupMeetings::record_round(std::span<const uint32_t> members) {
  uint32_t merged = component_[members[0]];
  for (const uint32_t m : members) merged = std::min(merged, component_[m]);
  for (const uint32_t m : members) {
    const uint32_t old = component_[m];
    std::replace(component_.begin(), component_.end(), old, merged);
  }
  const bool all_have_met =
      std::all_of(component_.begin(), component_.end(), [](uint32_t c) { return c == 0; });
  if (!all_have_met && ++rounds_ < kHistoryRoundsPerMember * component_.size()) return;
  rounds_ = 0;
  std::iota(component_.begin(), component_.end(), 0u);
}

bool GroupMeetings::is_split(std::span<const uint32_t> members) const {
  if (members.empty()) return false;
  const uint32_t own = component_[members[0]];
  for (const uint32_t m : members) {
    if (component_[m] != own) return false;
  }
  std::vector<uint32_t> sizes(component_.size());
  for (const uint32_t c : component_) ++sizes[c];
  for (uint32_t c = 0; c < sizes.size(); ++c) {
    if (c != own && sizes[c] > 1) return true;
  }
  return false;
}

}  // namespace hemiola
