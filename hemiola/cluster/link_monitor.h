// Tracks the failed links (connections) between the members (nodes) of a fault-tolerant training
// job. The *membership* is the list of the job's nodes, longest-serving first. A node decides which
// members are removed from that list if it is the first in it. If the list is stored outside of the
// nodes (MembershipStorage::store), a node that can reach none of the nodes before it decides too.
// The deciding node holds a *roll call* (roll_call.h), in which it asks all members which of their
// links work.
//
// This class sends nothing itself. The cluster state machine, which manages the membership, calls
// review() whenever something may have changed, and then sends any heartbeats that are needed. If
// decide() removes nodes, it proposes a membership without them.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "hemiola/cluster/member_links.h"
#include "hemiola/cluster/roll_call.h"

namespace hemiola {

class LinkMonitor {
 public:
  // The arguments must outlive this. `membership` is always the node's current one. `options`
  // has this node's id and the timeouts, and `detector` notices peers that have gone silent.
  LinkMonitor(const ClusterOptions& options, const Membership& membership,
              const FailureDetector& detector)
      : options_(options), membership_(membership), links_(options, detector) {}
  LinkMonitor(const LinkMonitor&) = delete;
  LinkMonitor& operator=(const LinkMonitor&) = delete;

  // What this node knows about the state of each link.
  MemberLinks& links() { return links_; }
  const MemberLinks& links() const { return links_; }
  // The members to which this node's link had failed at the last review.
  const std::set<NodeId>& failed_peers() const { return failed_peers_; }
  // The longest-serving member that this node reaches, which may be this node itself.
  NodeId most_senior_reachable() const;

  // Call this just before the membership is replaced by `next`. `connected` has the peers to which
  // this node has a connection. In a large job (by default, more than 8 nodes), links that do not
  // involve the first member are opened only when they are needed, so a missing connection need not
  // be a failure.
  void change_membership(const Membership& next, const std::set<NodeId>& connected,
                         bool is_large_job, Instant now);
  // Records the list of bad links (failed, missing heartbeats, or not connected yet) in a member's
  // heartbeat. The heartbeat was sent under the membership with the number `generation`. Returns
  // true if a review is needed.
  bool take_report(NodeId from, Generation generation, const Heartbeat& heartbeat);

  struct Review {
    LinkReport own;              // this node's links that are bad in at least one direction
    std::set<NodeId> changed;    // peers whose link has failed or recovered since the last review
    bool any_recovered = false;  // the link to at least one of these peers has recovered
    bool any_failed = false;     // some link between any two members is currently failed
  };
  // Evaluates the state of all links, and updates failed_peers().
  Review review(Instant now);

  bool holds_roll_call() const { return roll_call_.has_value(); }
  // Asks all members once, which is one *round* of a roll call, and begins the roll call if none is
  // in progress. The question travels in this node's heartbeats, which are numbered. `heartbeat` is
  // the number of the first heartbeat whose answers count. `recovered` says that a failed link
  // works again, in which case decide() waits to see whether others recover too.
  void begin_round(uint64_t heartbeat, bool recovered, Instant now);
  void end_roll_call();
  // Chooses the nodes that remain members. Returns nullopt while answers are missing, or while the
  // roll call waits to see whether more links fail or recover. `own` is from review(). `has_state`
  // says that training has not begun, or that this node has taken part in it and so holds its share
  // of the model. Only then does it assume that a member which has never connected has crashed.
  // REQUIRES: holds_roll_call().
  std::optional<Survivors> decide(const LinkReport& own, bool has_state, Instant now);
  // Returns a log message for each node that `survivors` leaves out, which says why it is removed.
  std::map<NodeId, std::string> reasons_for(const Survivors& survivors,
                                            const LinkReport& own) const;

  // Why the nodes that the roll call last chose were not a quorum, which is at least half of the
  // members whose processes are not known to have ended. It is empty if they were a quorum.
  const std::string& why_no_quorum() const { return why_no_quorum_; }
  // Returns why_no_quorum() if that is not empty. Otherwise it returns a similar message if the
  // nodes that this node can reach are not a quorum, and an empty string if they are.
  std::string why_cut_off(Instant now) const;

 private:
  const ClusterOptions& options_;
  const Membership& membership_;
  MemberLinks links_;
  std::set<NodeId> failed_peers_;
  std::optional<RollCall> roll_call_;
  std::string why_no_quorum_;
};

}  // namespace hemiola
