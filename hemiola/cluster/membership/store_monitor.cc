#include "hemiola/cluster/membership/store_monitor.h"

#include <algorithm>
#include <utility>

namespace hemiola {
namespace {

// More than the number of memberships that can have been stored and lost before a node saw them.
constexpr uint32_t kGenerationsToSkip = 500;
// The distance between the generations under which a membership may be restored.
constexpr uint32_t kRestoreStride = 1000;
constexpr Duration kWaitForRestore = seconds(3);

}  // namespace

void StoreMonitor::on_unreachable(const std::string& why, Level level, Instant now, Outbox& out) {
  if (unreachable_since_) return;
  unreachable_since_ = now;
  out.log(level, "the membership store is not responding (" + why +
                     "): training continues, but a node can join or leave only if another "
                     "member reaches it");
}

void StoreMonitor::on_answer(Outbox& out) {
  if (std::exchange(unreachable_since_, std::nullopt)) {
    out.log(Level::info, "the membership store is responding again");
  }
}

void StoreMonitor::discount(Duration suspended, Instant now) {
  if (unreachable_since_) unreachable_since_ = std::min(now, *unreachable_since_ + suspended);
}

void StoreMonitor::on_membership_present() {
  has_seen_membership_ = true;
  absent_since_.reset();
}

void StoreMonitor::on_membership_absent(Instant now) {
  if (!absent_since_) absent_since_ = now;
}

bool StoreMonitor::is_membership_gone(Instant now) const {
  return absent_since_ && now - *absent_since_ >= kWaitForRestore;
}

// The multiples of kRestoreStride are assigned to the nodes round-robin.
Generation StoreMonitor::next_restore_generation(NodeId self, uint32_t max_nodes, Generation last) {
  const uint32_t maybe_used = std::max(last, last_restored_).value + kGenerationsToSkip;
  uint32_t multiple = maybe_used / kRestoreStride + 1;
  while (multiple % max_nodes != self.value % max_nodes) ++multiple;
  last_restored_ = Generation{multiple * kRestoreStride};
  return last_restored_;
}

}  // namespace hemiola
