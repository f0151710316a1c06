// Which node should own each partition, and which should keep its backup.
//
// Every node must compute the same answer from the membership alone, and a change should move few
// partitions. They are assigned round-robin to the initial nodes. Rendezvous hashing reassigns
// those of a departed node, and gives a fair share to nodes that have joined.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "hemiola/core/place.h"

namespace hemiola {

// The nodes of one generation. A node keeps its number across generations, but not its rank.
struct Roster {
  // The number of the node at each rank. If this is empty, each node's number equals its rank.
  std::vector<uint32_t> nodes;
  // The job began with the nodes numbered 0 to initial_nodes - 1.
  uint32_t initial_nodes = 0;
  uint32_t generation = 1;
  // The result of backup_ranks(). If this is empty, all nodes count as being on one machine.
  std::vector<uint32_t> backups = {};

  uint32_t nodes_backed_up_by(NodeId rank) const {
    return backups.empty() ? 1 : static_cast<uint32_t>(std::ranges::count(backups, rank.value));
  }
};

namespace table {

// Returns each partition's *home*, the rank that owns it when the load is balanced.
std::vector<NodeId> homes_of(uint32_t partitions, const Place& place, const Roster& roster);

// The result for a leaving node is some member.
inline NodeId backup_node_of(NodeId owner, const Place& place, const Roster& roster) {
  if (owner.value < roster.backups.size()) return NodeId{roster.backups[owner.value]};
  return NodeId{(owner.value + 1) % place.nodes};
}

}  // namespace table
}  // namespace hemiola
