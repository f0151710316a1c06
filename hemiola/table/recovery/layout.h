// Which node should own each partition, and which node should have its backup.
//
// Every node must compute the same answer from the membership alone, and a change of the membership
// should move few partitions. Partitions are assigned in turn to the nodes with which the job
// began. Rendezvous hashing reassigns those of an absent node, and a fair share to newer nodes.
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
  std::vector<uint32_t> nodes;  // by rank: the node's number in the job; empty: the rank
  uint32_t first = 0;           // the job began with the nodes below this number
  uint32_t generation = 1;
};

namespace table {

// The home of each of the first `partitions` partitions: its owner when the load is balanced.
std::vector<NodeId> homes_of(uint32_t partitions, const Place& place, const Roster& roster);

inline NodeId backup_node_of(NodeId owner, const Place& place) {
  return NodeId{(owner.value + 1) % place.nodes};
}

}  // namespace table
}  // namespace hemiola
