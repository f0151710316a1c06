// Tracks the failed links between members, and holds the roll call (roll_call.h) on the node that
// decides. That is the leader or, with a membership store, any node that can reach no more senior
// one. This class sends nothing itself.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "hemiola/cluster/failures/member_links.h"
#include "hemiola/cluster/failures/roll_call.h"

namespace hemiola {

class LinkMonitor {
 public:
  // The arguments must outlive this. `membership` is always the node's current one.
  LinkMonitor(const ClusterOptions& options, const Membership& membership,
              const FailureDetector& detector)
      : options_(options), membership_(membership), links_(options, detector) {}
  LinkMonitor(const LinkMonitor&) = delete;
  LinkMonitor& operator=(const LinkMonitor&) = delete;

  MemberLinks& links() { return links_; }
  const MemberLinks& links() const { return links_; }
  // The members to which this node's link had failed at the last review.
  const std::set<NodeId>& failed_peers() const { return failed_peers_; }
  // The longest-serving member that this node reaches, which may be this node itself.
  NodeId most_senior_reachable() const;

  // Call this just before the membership is replaced by `next`.
  void change_membership(const Membership& next, const std::set<NodeId>& connected,
                         bool is_large_job, Instant now);
  // Records the links in a heartbeat sent under `generation`. Returns true if a review is needed.
  bool take_report(NodeId from, Generation generation, const Heartbeat& heartbeat);

  struct Review {
    LinkReport own;            // this node's links that are bad in at least one direction
    std::set<NodeId> changed;  // peers whose link has failed or recovered since the last review
    bool any_recovered = false;
    bool any_failed = false;  // some link between any two members is currently failed
  };
  // Evaluates the state of all links, and updates failed_peers().
  Review review(Instant now);

  bool holds_roll_call() const { return roll_call_.has_value(); }
  // Begins a roll call if none is in progress. See RollCall::begin_round().
  void begin_round(uint64_t heartbeat, bool recovered, Instant now);
  void end_roll_call();
  // See RollCall::decide(). `own` is from review(). REQUIRES: holds_roll_call().
  std::optional<Survivors> decide(const LinkReport& own, Holding holding, Instant now);
  // Returns a log message for each node that `survivors` leaves out, which says why it is removed.
  std::map<NodeId, std::string> reasons_for(const Survivors& survivors,
                                            const LinkReport& own) const;

  // Empty unless the roll call's last choice, or the nodes that this one reaches, lack a quorum.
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
