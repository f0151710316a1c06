// Decides when nodes are removed from the membership (the ordered list of the job's nodes) after
// links have failed.
//
// A node that misses its peers cannot tell whether they have failed or it is cut off itself. So the
// most senior node that can be reached (the earliest in the membership, usually the leader) first
// holds a roll call: its heartbeats ask for an immediate answer, and each answer shows that the
// link works in both directions and carries the peer's LinkReport, which lists its bad links. When
// every member has answered or counts as failed, choose_survivors() picks the next membership.
// After a crash this takes one round trip.
//
// These rules keep outdated or incomplete reports from evicting healthy nodes:
//  - Whenever the set of its own failed links changes, the *caller* (the node that holds the roll
//    call) discards earlier answers.
//  - The caller decides at once only if nobody, itself included, hears the nodes to be removed.
//    If others have no link to such a node yet, at least one of them must have lost it too.
//    Otherwise it waits until no link has failed or recovered for ClusterOptions::link_patience.
//    It also waits that long before it removes the neighbour of a node that has just gone
//    (neighbours in the list hold each other's backups of the model's rows), because answers that
//    were sent under the previous membership may hide that others still reach it.
//  - It does not choose between the two ends of a failed link while other links are still being
//    opened (peer_connections.h), because those may fail too and show which end is at fault.
//  - Before it removes both a node and the holder of its backups, it gives them longer to return.
//    It waits equally long if a link whose state it does not know may force that removal later.
//  - One side of a network partition may continue only with a quorum: half of the members that may
//    be running. Members that closed or refused their connections count as not running, but a
//    firewall can forge that. A side whose quorum depends on that therefore waits longer, so that
//    the true majority can propose its membership first.
//  - A caller that has just joined and does not have the model yet waits longer too, so that a node
//    that has the model can propose first. Otherwise it might remove the model's only holder.
#pragma once

#include <optional>
#include <set>
#include <utility>

#include "hemiola/cluster/member_links.h"
#include "hemiola/cluster/survivors.h"

namespace hemiola {

// One episode of failed links under one membership. The arguments must outlive it.
class RollCall {
 public:
  RollCall(const ClusterOptions& options, const Membership& membership, const MemberLinks& links)
      : options_(options), membership_(membership), links_(links) {}

  // Starts a roll call. Only answers to the heartbeat with this number, or to later ones, count.
  // `recovered`: a link that had failed works again, so others may follow in a moment.
  void begin_round(uint64_t heartbeat, bool recovered, Instant now);
  void take_answer(NodeId from, uint64_t heartbeat);

  // Returns nullopt if it is too early to decide. The result may lack a quorum. `own` is the
  // caller's present report. `has_state`: the caller has the model and the record of finished
  // work, or training has not begun.
  std::optional<Survivors> decide(const LinkReport& own, bool has_state, Instant now);

 private:
  // Combines the reports of all members; nullopt if that is not possible yet.
  std::optional<Connectivity> gather(const LinkReport& own, bool has_state) const;
  void note_failed_links(const Connectivity& known, Instant now);
  Duration time_to_wait(const Survivors& survivors, const Connectivity& known,
                        bool has_state) const;

  const ClusterOptions& options_;
  const Membership& membership_;
  const MemberLinks& links_;
  uint64_t first_heartbeat_ = 0;
  std::set<NodeId> answered_;
  std::set<std::pair<NodeId, NodeId>> failed_links_;  // as of the last call of decide()
  Instant changed_;                                   // when any link last failed or recovered
  bool recovering_ = false;
  // The last choice, and what it was made from. decide() is called for every heartbeat.
  std::optional<std::pair<Connectivity, Survivors>> last_choice_;
};

// True if the node's own links leave it with fewer than half of the members that may be running.
bool is_in_minority(const Membership& membership, const MemberLinks& links, const LinkReport& own);

}  // namespace hemiola
