// Which node should own each partition (a group of a parameter table's rows), and which node should
// have its backup.
//
// Every node must compute the same answer from the membership (the list of the job's nodes) alone,
// and a change of the membership should move few partitions. Partitions are assigned in turn to the
// nodes with which the job began. Rendezvous hashing reassigns the partitions of a node that has
// gone, and gives a fair share to nodes that have joined.
//
// Backups go to the next node in a ring, so two nodes may fail at once unless they are neighbours.
// The choice of the nodes to remove after a network partition relies on that (cluster/survivors.h).
#pragma once

#include <cstdint>
#include <vector>

#include "hemiola/core/place.h"

namespace hemiola {

// The members of one generation (the time between two changes of the membership).
struct Roster {
  std::vector<uint32_t> nodes;  // by rank (position): the node's number; empty: they are equal
  uint32_t first = 0;           // the job began with the nodes below this number
  uint32_t generation = 1;
};

namespace table {

// The home of each of the first `partitions` partitions: its owner when the load is balanced.
// `place` gives the number of nodes. Here and below a NodeId is a rank.
std::vector<NodeId> homes_of(uint32_t partitions, const Place& place, const Roster& roster);

inline NodeId backup_node_of(NodeId owner, const Place& place) {
  return NodeId{(owner.value + 1) % place.nodes};
}

}  // namespace table
}  // namespace hemiola
