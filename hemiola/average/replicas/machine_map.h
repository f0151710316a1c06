// Says which nodes share a machine, so that what they exchange need not cross the network.
//
// An all-reduce cuts its vector into numbered *pieces*, which the machines own in turn. For each
// piece a machine has a *delegate*, a role in which its nodes take turns too. The delegate on the
// owning machine is the piece's *owner*. Contributions travel from a node through its delegate to
// the owner, and the result travels back, so a machine sends and receives each piece as one node
// would.
//
// A job on a single machine has no network to spare. Each of its nodes counts as a machine.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "hemiola/core/state_machine.h"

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
  // Whether some machine has several nodes.
  bool has_shared_machine() const { return count() < machine_of_.size(); }

  // The pieces first, first + stride, and so on.
  struct Pieces {
    uint64_t first = 0, stride = 0;
    friend bool operator==(const Pieces&, const Pieces&) = default;
  };
  Pieces owned_by(NodeId node) const;
  // With this many pieces every node owns one, and all machines own equally many.
  uint32_t pieces_for_all() const;

  NodeId owner(uint32_t piece) const { return delegate(piece % count(), piece); }
  // The node from which `node` gets the result. For the owner, that is the owner.
  NodeId parent(NodeId node, uint32_t piece) const;
  // The first node that adds the contribution of `node` to others: its delegate, or the owner if
  // it is alone on its machine.
  NodeId gatherer(NodeId node, uint32_t piece) const;
  // Sends a Kind::chunk_mean to the other nodes whose parent is `self`.
  void pass_on_mean(NodeId self, uint32_t piece, const Bytes& body, Outbox& out) const;

 private:
  NodeId delegate(uint32_t machine, uint32_t piece) const {
    return nodes_of_[machine][piece / count() % nodes_of_[machine].size()];
  }

  std::vector<uint32_t> machine_of_;
  std::vector<std::vector<NodeId>> nodes_of_;
};

}  // namespace hemiola
