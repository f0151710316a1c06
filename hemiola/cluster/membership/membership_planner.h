// Collects the joins, departures and removals for the next membership, and proposes it to the
// membership store, or without one sends it directly to the nodes. At most one proposal is pending;
// later changes go into the next. The Coordinator decides whether a change is allowed.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "hemiola/cluster/messages.h"
#include "hemiola/cluster/options.h"
#include "hemiola/cluster/standbys/standbys.h"
#include "hemiola/core/state_machine.h"

namespace hemiola {

class MembershipPlanner {
 public:
  enum class Stage : uint8_t { gathering, connecting, running, stopping };

  // The arguments must outlive the planner. `membership` is always the coordinator's current one.
  MembershipPlanner(const ClusterOptions& options, const Membership& membership,
                    const standbys::Standbys& standbys)
      : options_(options), membership_(membership), standbys_(standbys) {}

  // Logs and forgets the changes that the new membership has made.
  void on_membership_changed(Outbox& out);
  // Proposes the next membership, unless nothing would change or is_blocked() is true.
  void propose(Stage stage, Instant now, Outbox& out);
  // Proposes the next membership even if it has the same members, unless is_blocked().
  void propose_rebalancing(Instant now, Outbox& out);
  bool is_pending() const { return proposed_at_.has_value(); }
  bool is_blocked() const { return is_pending() || held_; }
  void set_held(bool held) { held_ = held; }
  // Forgets a proposal that has been pending for a second, because the membership store may have
  // missed it. Returns true if there was one.
  bool expire_proposal(Instant now);

  const std::map<NodeId, Join>& joining() const { return joining_; }
  void add_joining(NodeId node, const Join& join) { joining_.insert_or_assign(node, join); }
  // Returns whether it was joining.
  bool drop_joining(NodeId node) { return joining_.erase(node) > 0; }
  // Whether it has asked to join, has loaded its data, and is heard.
  bool is_ready(NodeId node) const {
    return joining_.contains(node) && !joining_.at(node).is_loading_data && !silent_.contains(node);
  }
  // These are not admitted, because all would then wait for them.
  void set_silent(std::set<NodeId> joining) { silent_ = std::move(joining); }
  bool has_node_to_admit(bool counts_standbys = false) const;
  // See AdmitNodes. The request holds until the next membership.
  void request_admission() { is_admitting_ = true; }
  bool is_admitting() const { return is_admitting_; }

  // The members that the next membership leaves out.
  const std::set<NodeId>& removed() const { return removed_; }
  void remove(NodeId node);
  // How many members would be left if `node` were removed too.
  size_t members_without(NodeId node) const;
  // Notes that a roll call has chosen the node for removal. A later result may retract that.
  void mark_excluded(NodeId node);
  bool is_excluded(NodeId node) const { return excluded_.contains(node); }
  void retract_exclusions_except(const std::map<NodeId, std::string>& nodes);
  // Notes that messages of the node may have been lost under this membership. Its later messages
  // must be ignored, and a new membership follows even if it has the same members.
  void mark_interrupted(NodeId node) { interrupted_.insert(node); }
  bool ignores(NodeId node) const { return removed_.contains(node) || interrupted_.contains(node); }

  // Records that the node wants to leave. With `may_wait`, its departure is postponed while it
  // would leave the job with fewer than ClusterOptions::min_nodes nodes. Returns true for the
  // node's first request.
  bool request_leave(NodeId node, bool may_wait, Instant now);
  std::set<NodeId> asking_to_leave() const;
  struct Departure {
    std::vector<NodeId> leaving;
    size_t staying = 0;
    bool may_wait = true;  // all of them
    // The time of the oldest request. Requests that have already had to wait, because too few nodes
    // would have stayed, count only if there is no other.
    Instant first_request;
  };
  // The nodes that have asked to leave and need not wait any longer, if there are any. Requests are
  // collected for 200 ms, so that nodes leave together. They leave only after approve().
  std::optional<Departure> next_departure(Instant now, Outbox& out);
  void approve(const Departure& departure) {
    approved_to_leave_.insert(departure.leaving.begin(), departure.leaving.end());
  }

 private:
  struct LeaveRequest {
    Instant since;
    bool may_wait = false;
    bool logged_as_postponed = false;
  };

  Membership next_membership(Stage stage) const;
  void submit(Membership next, Instant now, Outbox& out);

  const ClusterOptions& options_;
  const Membership& membership_;
  const standbys::Standbys& standbys_;
  std::map<NodeId, Join> joining_;
  std::set<NodeId> silent_;
  std::set<NodeId> removed_;
  std::set<NodeId> excluded_;
  std::set<NodeId> interrupted_;
  std::map<NodeId, LeaveRequest> leave_requests_;
  std::set<NodeId> approved_to_leave_;
  bool is_admitting_ = false;
  bool logged_rebalancing_ = false;     // propose_rebalancing() has logged under this membership
  bool held_ = false;                   // set while a roll call is undecided
  std::optional<Instant> proposed_at_;  // while a proposal is pending
};

}  // namespace hemiola
