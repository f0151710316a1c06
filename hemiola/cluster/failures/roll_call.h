// Decides when nodes are removed after links have failed.
//
// A node that no longer hears its peers cannot tell whether they have failed or it is cut off
// itself. So the most senior reachable node, the *caller*, holds a roll call: its heartbeats ask
// for an immediate answer, which proves the link and carries the peer's LinkReport. When every
// member has answered or its link has failed, choose_survivors() picks the next membership. After a
// crash this takes one round trip.
//
// These rules keep outdated or incomplete reports from evicting healthy nodes:
//  - Whenever the set of its own failed links changes, the caller discards earlier answers.
//  - It decides at once only if nobody hears the nodes to be removed and, while members are still
//    opening links to such a node, a second member has lost it too. Otherwise it waits until no
//    link has failed or recovered for ClusterOptions::link_recovery_timeout.
//  - It also waits that long before it removes a node whose neighbour has left since the nodes last
//    trained, because that node may hold the only copy of some rows.
//  - It does not choose between the ends of a failed link while other links are being opened,
//    because those may show which end is at fault.
//  - It waits 10 s if that may save rows (Survivors::waiting_may_save_rows).
//  - Members that closed or refused their connections do not count towards the quorum, but a
//    firewall looks the same. A side that needs this for its quorum, or has none, therefore waits
//    3 s, so that the others can propose first.
//  - A caller without the model waits 3 s too, or it might remove the model's only holder.
//
// The waiting times of the last three rules add up.
#pragma once

#include <optional>
#include <set>
#include <utility>

#include "hemiola/cluster/failures/member_links.h"
#include "hemiola/cluster/failures/survivors.h"

namespace hemiola {

// How much of the job's state the caller has.
enum class Holding : uint8_t {
  nothing,    // it lacks the model, or does not know how far the job has trained
  share,      // other members may have rows that it lacks, or training has not begun
  everything  // the job loses nothing with the others
};

// A roll call lasts until all links work again, a more senior node can be reached again, or the
// membership changes. The constructor's arguments must outlive it.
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
  // may lack a quorum. `own` is the current LinkReport of this node, the caller.
  std::optional<Survivors> decide(const LinkReport& own, Holding holding, Instant now);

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
