// Decides when nodes are removed from the membership (the ordered list of the job's nodes) after
// links have failed. A *link* is the connection between two of these nodes, which are called
// *members*.
//
// A node that no longer hears from its peers cannot tell whether they have failed or it is cut off
// itself. So the most senior node that can be reached (the earliest in the membership, usually the
// leader, which coordinates the job) first holds a roll call: its heartbeats ask for an immediate
// answer, and each answer shows that the link works in both directions and carries the peer's
// LinkReport, which lists its links that do not work. When every member has answered or its link
// has failed, choose_survivors() picks the next membership. After a crash this takes one round
// trip.
//
// These rules keep outdated or incomplete reports from evicting healthy nodes:
//  - Whenever the set of its own failed links changes, the *caller* (the node that holds the roll
//    call) discards earlier answers.
//  - The caller decides at once only if nobody, itself included, hears from the nodes to be
//    removed. If some members cannot tell yet, because they are still opening their link to such a
//    node (by default, jobs of more than 8 nodes open links on demand), a member besides the caller
//    must also have lost contact with that node. If these conditions do not hold, the caller waits
//    until no link has failed or recovered for the time ClusterOptions::link_recovery_timeout.
//  - Each node's share of the model is backed up on the next node in the membership, so removing
//    two *neighbours* in that list loses parameters. The caller therefore also waits for that time
//    before it removes a node whose neighbour has left the membership since the nodes last trained.
//    Such a node may now hold the only copy of some parameters. The wait gives other members time
//    to report that they still reach it.
//  - The caller does not choose between the two ends of a failed link while other links are still
//    being opened (peer_connections.h), because those may fail too and show which end is at fault.
//  - Before it removes both a node and the holder of its backups, it gives them 10 seconds to
//    return, unless both are known to have exited. It waits equally long if its choice keeps two
//    nodes that only other members can reach, and removing either would lose parameters. It cannot
//    see whether the link between these two has failed too.
//  - One side of a network partition may continue only with a quorum: at least half of the members
//    that may be running. Members that closed or refused their connections count as not running,
//    but a firewall can cause the same symptoms. A side that has a quorum only because it leaves
//    out such members therefore waits 3 seconds, so that they can propose a membership first if
//    they are running after all. The membership store, an external service, accepts only the first
//    of several competing proposals.
//  - A caller that has just joined and does not have the model yet waits 3 seconds too, so that a
//    node that has the model can propose first. Otherwise it might remove the model's only holder.
//
// The waiting times of the last three rules add up, and apply only with a membership store.
#pragma once

#include <optional>
#include <set>
#include <utility>

#include "hemiola/cluster/member_links.h"
#include "hemiola/cluster/survivors.h"

namespace hemiola {

// One roll call. It lasts until all links work again, a more senior node can be reached again, or
// the membership changes. `links` is what this node knows about the links of all members. The
// constructor's arguments must outlive the object.
class RollCall {
 public:
  RollCall(const ClusterOptions& options, const Membership& membership, const MemberLinks& links)
      : options_(options), membership_(membership), links_(links) {}

  // Starts the roll call, or starts it again and discards the earlier answers. Only answers to the
  // heartbeat with this number, or to later ones, count. `recovered`: a link that had failed works
  // again, so other failed links may soon recover too.
  void begin_round(uint64_t heartbeat, bool recovered, Instant now);
  void take_answer(NodeId from, uint64_t heartbeat);

  // Returns which members to remove, or nullopt if it is too early to decide. The remaining members
  // may lack a quorum. `own` is the current LinkReport of this node, the caller. `has_state`: the
  // caller has the model and knows how far the job has trained, or training has not begun.
  std::optional<Survivors> decide(const LinkReport& own, bool has_state, Instant now);

 private:
  // Combines the reports of all members; nullopt while one has neither answered nor failed.
  std::optional<Connectivity> gather(const LinkReport& own, bool has_state) const;
  void note_failed_links(const Connectivity& known, Instant now);
  Duration time_to_wait(const Survivors& survivors, const Connectivity& known,
                        bool has_state) const;

  const ClusterOptions& options_;
  const Membership& membership_;
  const MemberLinks& links_;
  uint64_t first_heartbeat_ = 0;  // the first one whose answers count
  std::set<NodeId> answered_;
  std::set<std::pair<NodeId, NodeId>> failed_links_;  // as of the last call of decide()
  Instant changed_;                                   // when any link last failed or recovered
  bool recovering_ = false;                           // a link has recovered in this roll call
  // The last choice, and what it was made from. decide() is called for every heartbeat.
  std::optional<std::pair<Connectivity, Survivors>> last_choice_;
};

// True if this node and the members to which its links have not failed are fewer than half of the
// members that may be running.
bool is_in_minority(const Membership& membership, const MemberLinks& links, const LinkReport& own);

}  // namespace hemiola
