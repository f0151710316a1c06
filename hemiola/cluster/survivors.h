// Which nodes should continue when some links between them have failed?
//
// Every two members must be able to exchange messages, so one end of each failed link has to be
// removed from the *membership*, the ordered list of the job's nodes. Removing a node as soon as
// another reports it as silent would let one node that receives nothing evict all healthy ones.
// Instead one node, the *deciding node*, makes the choice once, from the reports of all nodes that
// it can reach. A node decides if it cannot reach any node that is earlier in the membership, so
// failed links can lead to several deciding nodes. A report lists a node's *bad* links, which have
// *failed* (the connection has broken, or has been silent for the whole timeout), have missed
// heartbeats for a shorter time, or are not connected yet. Its other links are *good*. The choice
// has two steps:
//
//  1. A node that has not reported, and to which none of the reporting nodes has a good link, is
//     *unreachable*, and is removed.
//  2. If failed links remain, one end of each is removed. The other bad links only help to choose
//     the end. In order of importance, the choice keeps a quorum (see below), does not remove two
//     neighbours in the membership, removes few nodes, and keeps the deciding node and the earliest
//     members in the list.
//
// Neighbours matter because each member stores some *rows* of the model's parameters, and the next
// member in the list holds their backup. The list is a ring, so the first member follows the last.
//
// For example, if the links from node 0 to nodes 2 and 3 have failed, but all links of node 1 work,
// only node 0 is removed.
//
// The deciding node has no report from the nodes that it cannot reach, so it cannot see the links
// among them. If it removes itself and one of those links has failed, the next change of the
// membership must remove another node, before any row has a new backup. Two rules keep that from
// losing rows. First, two nodes count as neighbours if they were neighbours in any membership since
// the workers last began to train, which they do anew after each change of the membership. Second,
// waiting_may_save_rows is set if the choice keeps two nodes that have not reported, and removing
// either of them as well would lose rows. The deciding node can then wait, so that another deciding
// node, which may have more reports, decides first.
//
// The survivors have a quorum if they are at least half of the members that may still be running.
// Two halves can both have one; the service that stores the membership then accepts only the new
// membership of the half that proposes one first.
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
  // Nodes that do not count towards the quorum if they are unreachable, because their processes are
  // known to have exited.
  std::set<NodeId> ended;
  bool self_must_stay = false;  // `self` hosts the service that stores the membership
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
  uint32_t staying = 0;           // members that are not removed
  uint32_t possibly_running = 0;  // members that are not known to have exited

  bool has_quorum() const { return 2 * staying >= possibly_running; }
};

Survivors choose_survivors(const Membership& membership, const Connectivity& known);

// Fills in `staying` and `possibly_running` for a given choice. Nodes that are leaving the job
// gracefully are not members, but still have their rows, so both numbers include them if the
// members alone have no quorum.
Survivors count_survivors(const Membership& membership, const std::set<NodeId>& removed,
                          const std::set<NodeId>& ended);

}  // namespace hemiola
