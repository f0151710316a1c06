#include "hemiola/core/membership.h"

#include <set>

namespace hemiola {

bool Membership::is_valid() const {
  uint64_t workers = 0;
  for (const Member& member : members) {
    if (member.first_worker.value != workers) return false;
    workers += member.workers;
  }
  std::set<NodeId> distinct;
  for (size_t position = 0; position < participants(); ++position)
    distinct.insert(participant(position).node);
  return workers < UINT32_MAX && distinct.size() == participants();
}

}  // namespace hemiola
