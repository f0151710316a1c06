// Says which nodes share a machine, so that what they exchange need not cross the network.
//
// A job on a single machine has no network to spare. Each of its nodes counts as a machine.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "hemiola/core/types.h"

namespace hemiola {

class MachineMap {
 public:
  // `ids` has the FailureDomain::machine of at least the first `nodes` nodes, or is empty if each
  // has a machine of its own. Machines are numbered in the order of their first nodes.
  explicit MachineMap(uint32_t nodes, std::span<const uint64_t> ids = {});

  uint32_t count() const { return static_cast<uint32_t>(nodes_of_.size()); }
  uint32_t machine_of(NodeId node) const { return machine_of_[node.value]; }
  std::span<const NodeId> nodes_of(uint32_t machine) const { return nodes_of_[machine]; }
  // The nodes of its machine, including itself.
  std::span<const NodeId> nodes_with(NodeId node) const { return nodes_of(machine_of(node)); }

 private:
  std::vector<uint32_t> machine_of_;
  std::vector<std::vector<NodeId>> nodes_of_;
};

}  // namespace hemiola
