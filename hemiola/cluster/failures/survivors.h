// Chooses the nodes that continue when some links have failed.
//
// One end of each failed link must go. Removing every node that another reports as silent would let
// one deaf node evict all healthy ones, so the deciding node chooses once, from all reports:
//
//  1. A node that has not reported, and to which no reporting node has a good link, is
//     *unreachable*, and is removed.
//  2. One end of each remaining failed link is removed; other bad links only help to choose the
//     end. In order of importance, the choice keeps a quorum, does not remove two neighbours,
//     removes few nodes, and keeps the deciding node and the most senior members.
//
// Two members are *neighbours* if one backs up the other's rows (core/backup_ranks.h).
//
// The deciding node cannot see the links among nodes that have not reported. If it removes itself
// and one of those has failed, another node must go before any row has a new backup. Therefore
// former neighbours count too (recent_rings), and waiting_may_save_rows lets a better informed node
// decide first.
//
// A *quorum* is at least half of the members that may still be running, or all but those of one
// unreachable machine, whose rows have their backups elsewhere. If two sides both have one, the
// membership store accepts only one proposal, and prefers the larger side (launcher/roster.h).
// A side that has all of the job's state needs no quorum, and leaves the choice to the store.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "hemiola/cluster/messages.h"

namespace hemiola {

// What the deciding node knows about the links.
struct Connectivity {
  NodeId self;  // the node that decides
  // The lists of bad links from `self` and from each node to which its link has not failed.
  std::map<NodeId, LinkReport> reports;
  // Nodes that are known to have exited. If unreachable, they do not count towards the quorum.
  std::set<NodeId> ended;
  // The members with which `self` last began to train, and those of each later membership. After a
  // change of the membership, backups move to the new neighbours even before training resumes, so a
  // row's two copies may be on neighbours in any of these lists.
  std::vector<std::vector<Member>> recent_rings;
};

struct Survivors {
  std::set<NodeId> removed;
  bool only_unreachable_removed = true;  // step 1 above was enough
  // True in two cases. Either two neighbours are removed, which loses rows, although one of them
  // may still be running. Or rows would be lost if a link has failed that the deciding node cannot
  // see.
  bool waiting_may_save_rows = false;
  // True if a removed node was, in an earlier membership, the neighbour of a node that is removed
  // too or has left the membership since the workers last began to train. That also loses rows.
  // False if two current neighbours are removed.
  bool removes_former_neighbour = false;
  uint32_t staying = 0;
  uint32_t possibly_running = 0;  // members that are not known to have exited

  bool lacks_only_one_machine = false;
  bool needs_quorum = true;

  bool has_quorum() const { return 2 * staying >= possibly_running || lacks_only_one_machine; }
  bool may_continue() const { return has_quorum() || !needs_quorum; }
};

Survivors choose_survivors(const Membership& membership, const Connectivity& known);

// Fills in `staying` and `possibly_running` for a given choice. Nodes that are leaving the job
// gracefully are not members, but still have their rows, so both numbers include them if the
// members alone have no quorum.
Survivors count_survivors(const Membership& membership, const std::set<NodeId>& removed,
                          const std::set<NodeId>& ended);

// Whether the `unreachable` nodes that have not `ended` share a machine or a host, on which no
// reachable member runs.
bool is_one_machine(const Membership& membership, const std::set<NodeId>& unreachable,
                    const std::set<NodeId>& ended);

}  // namespace hemiola
