// What one node knows about the condition of the membership store.
//
// The store may stop answering, lose the membership, or then get that of a job that has begun
// again. Training continues in all three cases, but the node must know about them before it changes
// the membership.
//
// If the store is out of reach only for some members, another one passes their proposals on, and
// sends them what has been stored.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "hemiola/cluster/messages.h"
#include "hemiola/core/state_machine.h"

namespace hemiola {

class StoreMonitor {
 public:
  // These log a message if the store has become unreachable, or reachable again.
  void on_unreachable(const std::string& why, Level level, Instant now, Outbox& out);
  void on_answer(Outbox& out);
  const std::optional<Instant>& unreachable_since() const { return unreachable_since_; }
  // The time for which this process was suspended does not count as an outage of the store.
  void discount(Duration suspended, Instant now);

  void on_heartbeat(NodeId member, StoreAccess access) { members_[member] = access; }
  StoreAccess access_of(NodeId member) const {
    return members_.contains(member) ? members_.at(member) : StoreAccess::none;
  }

  // Call these with the store's answers while this node is joining.
  void on_membership_present();
  void on_membership_absent(Instant now);
  bool has_seen_membership() const { return has_seen_membership_; }
  // Running nodes write a lost membership back to the store. This returns true if none has done so
  // although the membership has been absent for 3 seconds.
  bool is_membership_gone(Instant now) const;
  void clear_absence() { absent_since_.reset(); }

  bool belongs_to_other_run() const { return belongs_to_other_run_; }
  void set_belongs_to_other_run(bool other) { belongs_to_other_run_ = other; }

  // The generation under which `self` stores a lost membership again. It exceeds `last` by more
  // than 500, to skip generations that the node may have missed. No other node chooses the same.
  Generation next_restore_generation(NodeId self, uint32_t max_nodes, Generation last);

 private:
  std::optional<Instant> unreachable_since_;
  std::map<NodeId, StoreAccess> members_;
  bool has_seen_membership_ = false;
  std::optional<Instant> absent_since_;
  bool belongs_to_other_run_ = false;
  Generation last_restored_;
};

}  // namespace hemiola
