// What one node knows about the condition of the membership store, which is the service that holds
// the *membership*, the list of the job's current nodes (net/membership/membership_store.h).
//
// The store may stop answering, may lose the membership (for example when etcd restarts without its
// data), or may be taken over by another run (execution) of a job with the same name. Training
// continues in all three cases, but the node must know about them before it changes the membership.
#pragma once

#include <optional>
#include <string>

#include "hemiola/core/state_machine.h"

namespace hemiola {

class StoreMonitor {
 public:
  // Call these when the store has failed to answer, and when it has answered. If the store has
  // thereby become unreachable or reachable again, they add a log message to `out`.
  void on_unreachable(const std::string& why, Instant now, Outbox& out);
  void on_answer(Outbox& out);
  const std::optional<Instant>& unreachable_since() const { return unreachable_since_; }
  // Call this when this node's own process has not run for the time `suspended`. That time does not
  // count as an outage of the store.
  void discount(Duration suspended, Instant now);

  // While this node joins the job, call these when the store holds a membership, and when it holds
  // none. `run` is the membership's description of its run, and seen_run() returns the last one.
  void on_membership_present(const std::string& run);
  void on_membership_absent(Instant now);
  bool has_seen_membership() const { return seen_run_.has_value(); }
  const std::optional<std::string>& seen_run() const { return seen_run_; }
  // Running nodes write a lost membership back to the store. This returns true if none has done so
  // although the membership has been absent for 3 seconds.
  bool is_membership_gone(Instant now) const;
  // Resets the timer that measures how long the membership has been absent.
  void clear_absence() { absent_since_.reset(); }

  bool belongs_to_other_run() const { return belongs_to_other_run_; }
  void set_belongs_to_other_run(bool other) { belongs_to_other_run_ = other; }

  // Chooses the generation (the number of a membership) under which node `self` stores a lost
  // membership again. `last` is the latest generation that the node knows. The result is a multiple
  // of 1000 and exceeds `last` by more than 500, in order to skip generations that the store may
  // have held without the node noticing. No other node chooses the same result, because the
  // multiples are assigned round-robin to the `max_nodes` nodes that the job may have.
  Generation next_restore_generation(NodeId self, uint32_t max_nodes, Generation last);

 private:
  std::optional<Instant> unreachable_since_;
  std::optional<std::string> seen_run_;
  std::optional<Instant> absent_since_;
  bool belongs_to_other_run_ = false;
  Generation last_restored_;  // the latest result of next_restore_generation()
};

}  // namespace hemiola
