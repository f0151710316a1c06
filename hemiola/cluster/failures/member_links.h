// What one node knows about its links to the other members.
//
// A link can fail in one direction only, and the end that still hears the other cannot notice that.
// So every heartbeat carries the sender's LinkReport, and this class combines the node's own
// observations with what each peer last said.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "hemiola/cluster/failures/failure_detector.h"
#include "hemiola/cluster/messages.h"
#include "hemiola/cluster/options.h"

namespace hemiola {

// Links that the report does not list are good.
LinkState state_in(const LinkReport& report, NodeId peer);

// In a large job, this holds for all links but those of the leader.
bool opens_on_demand(const Membership& membership, bool is_large_job, NodeId a, NodeId b);

class MemberLinks {
 public:
  // Why this node does not hear a member, from the weakest to the strongest evidence that the
  // member's process has ended.
  enum class Cause : uint8_t {
    not_opened,  // the link is being opened on demand; the member may well be running
    // The link was to be opened when the membership changed, but no connection has been made yet.
    never_connected,
    silent,   // the FailureDetector has judged the member's silence to be a failure
    broken,   // the connection timed out or failed at this end
    closed,   // by the other end: its process has ended, unless a firewall closed it
    replaced  // another process answers in its place, so it has certainly ended
  };
  // Describes a member that this node does not hear, which is called *lost*.
  struct Loss {
    Cause cause{};
    std::string why;
    Instant since;
  };

  // Both arguments must outlive this.
  MemberLinks(const ClusterOptions& options, const FailureDetector& detector)
      : options_(options), detector_(detector) {}

  // Keeps what is known of members that are still not `connected`, and forgets all else. Their
  // links are expected to be opened now, unless opens_on_demand() holds for them.
  void change_membership(const Membership& from, const Membership& to,
                         const std::set<NodeId>& connected, bool is_large_job, Instant now);
  // The members to which this node has had no reason to connect yet.
  const std::set<NodeId>& unopened() const { return unopened_; }
  void begin_opening(NodeId member, Instant now);
  void forget(NodeId member);  // drops its Loss, its report and its entry in unopened()
  // From the start of work, this membership determines where each row and its backup are.
  void begin_work(const Membership& membership) { recent_rings_ = {membership.members}; }
  // See Connectivity::recent_rings in survivors.h.
  const std::vector<std::vector<Member>>& recent_rings() const { return recent_rings_; }

  // Notes that this node does not hear the member, unless stronger evidence is known already.
  void lose(NodeId member, Cause cause, const std::string& why, Instant now);
  // If an earlier connection had failed, the member stays lost until restore(), because only a
  // heartbeat shows whether the same process is at the other end.
  void connected(NodeId member);
  // Call this when the member is heard and has the same membership as this node. True if it counted
  // as lost until now.
  bool restore(NodeId member) { return losses_.erase(member) > 0; }
  void take_report(NodeId member, LinkReport report);

  // Returns nullptr unless the member is lost.
  const Loss* loss_of(NodeId member) const;
  // Whether the link to the member has failed, in either direction.
  bool has_failed(NodeId member, Instant now) const {
    return state_of(member, now).worst() == Reception::failed;
  }
  // The member with the lowest id among those that this node does not hear.
  std::optional<NodeId> first_lost() const;
  // True if this node has lost no member, and all peers' reports are empty. Heartbeats that are
  // merely overdue at this node do not count.
  bool all_good() const { return losses_.empty() && reports_.empty(); }
  // True if `own` or any peer's report has a link that is overdue, failed, or being opened.
  bool any_in_doubt(const LinkReport& own) const;
  LinkReport report(const Membership& membership, Instant now) const;
  // The latest reports of the peers; empty ones are left out.
  const std::map<NodeId, LinkReport>& peer_reports() const { return reports_; }

  Reception inbound(NodeId member, Instant now) const;

 private:
  LinkState state_of(NodeId member, Instant now) const;
  std::set<NodeId> accused_by_peers() const;  // the members to which a peer's link has failed

  const ClusterOptions& options_;
  const FailureDetector& detector_;
  std::map<NodeId, Loss> losses_;
  std::set<NodeId> unopened_;
  std::map<NodeId, LinkReport> reports_;
  std::vector<std::vector<Member>> recent_rings_;
};

}  // namespace hemiola
