// Which node should own each partition (a group of a parameter table's rows), and which node should
// keep its backup, a duplicate for the case that the owner fails.
//
// Every node must compute the same answer from the membership (the list of the job's nodes) alone,
// and a change of the membership should move few partitions. Partitions are assigned round-robin to
// the nodes with which the job began. Rendezvous hashing reassigns the partitions of a node that
// has failed or left, and gives a fair share to nodes that have joined.
//
// The nodes form a ring in the order of the membership. Backups go to the next node in that ring,
// so no partition is lost when two nodes fail at once, unless they are neighbours in it. The code
// that chooses which nodes to remove from the job after network failures relies on this arrangement
// (cluster/survivors.h).
#pragma once

#include <cstdint>
#include <vector>

#include "hemiola/core/place.h"

namespace hemiola {

// The job's nodes during one *generation*, the time between two changes of the membership. A node
// has a *number*, which it keeps across generations, and a *rank*, which is its position in the
// current membership.
struct Roster {
  // The number of the node at each rank. If this is empty, each node's number equals its rank.
  std::vector<uint32_t> nodes;
  // The job began with the nodes numbered 0 to initial_nodes - 1.
  uint32_t initial_nodes = 0;
  uint32_t generation = 1;  // the sequence number of this generation
};

namespace table {

// Returns the *home* of each partition from 0 to `partitions` - 1, which is the node that should
// own it so that all nodes have a fair share. `place` describes this node's position in the job,
// but only its number of nodes is used. Here and below a NodeId is a rank.
std::vector<NodeId> homes_of(uint32_t partitions, const Place& place, const Roster& roster);

inline NodeId backup_node_of(NodeId owner, const Place& place) {
  return NodeId{(owner.value + 1) % place.nodes};
}

}  // namespace table
}  // namespace hemiola
