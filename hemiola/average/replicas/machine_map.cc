#include "hemiola/average/replicas/machine_map.h"

#include <algorithm>
#include <functional>
#include <map>

#include "hemiola/unstable/core/check.h"

namespace hemiola {

MachineMap::MachineMap(uint32_t nodes, std::span<const uint64_t> ids) {
  HEMIOLA_CHECK(ids.empty() || ids.size() >= nodes);
  if (!ids.empty()) ids = ids.first(nodes);
  const bool spans_machines = std::ranges::adjacent_find(ids, std::not_equal_to()) != ids.end();
  std::map<uint64_t, uint32_t> numbers;
  for (NodeId node{0}; node.value < nodes; ++node.value) {
    const auto [known, is_new] =
        numbers.emplace(spans_machines ? ids[node.value] : node.value, count());
    if (is_new) nodes_of_.emplace_back();
    machine_of_.push_back(known->second);
    nodes_of_[known->second].push_back(node);
  }
}

MachineMap::Pieces MachineMap::owned_by(NodeId node) const {
  const std::span<const NodeId> nodes = nodes_with(node);
  const auto index = static_cast<uint64_t>(std::ranges::find(nodes, node) - nodes.begin());
  return {machine_of(node) + count() * index, count() * nodes.size()};
}

uint32_t MachineMap::pieces_for_all() const {
  size_t most_nodes = 0;
  for (const auto& nodes : nodes_of_) most_nodes = std::max(most_nodes, nodes.size());
  return count() * static_cast<uint32_t>(most_nodes);
}

NodeId MachineMap::parent(NodeId node, uint32_t piece) const {
  const NodeId its_delegate = delegate(machine_of(node), piece);
  return node == its_delegate ? owner(piece) : its_delegate;
}

NodeId MachineMap::gatherer(NodeId node, uint32_t piece) const {
  return nodes_with(node).size() > 1 ? delegate(machine_of(node), piece) : owner(piece);
}

// Each node sends to its successor first, so that they do not all start with node 0.
void MachineMap::pass_on_mean(NodeId self, uint32_t piece, const Bytes& body, Outbox& out) const {
  if (gatherer(self, piece) != self) return;
  const auto nodes = static_cast<uint32_t>(machine_of_.size());
  for (uint32_t step = 1; step < nodes; ++step) {
    const NodeId node{(self.value + step) % nodes};
    if (parent(node, piece) == self) out.send(node, Kind::chunk_mean, body);
  }
}

}  // namespace hemiola
