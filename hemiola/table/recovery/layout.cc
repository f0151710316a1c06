#include "hemiola/table/recovery/layout.h"

#include <algorithm>
#include <numeric>
#include <optional>

#include "hemiola/core/random.h"

namespace hemiola::table {
namespace {

uint32_t rank_of_home(uint32_t partition, const std::vector<uint32_t>& nodes,
                      uint32_t initial_nodes) {
  const auto joined_nodes = static_cast<size_t>(
      std::ranges::count_if(nodes, [&](uint32_t node) { return node >= initial_nodes; }));
  // Multiples of the golden ratio spread more evenly than a hash, so the nodes that have joined
  // later get a fair share.
  const uint32_t fraction = (partition + 1) * 0x9e3779b9U;
  const bool to_joined_node = (uint64_t{fraction} * nodes.size() >> 32) < joined_nodes;
  const auto original = std::ranges::find(nodes, partition % std::max(initial_nodes, 1U));
  if (!to_joined_node && original != nodes.end())
    return static_cast<uint32_t>(original - nodes.begin());
  std::optional<uint32_t> best;
  for (uint32_t rank = 0; rank < nodes.size(); ++rank) {
    if ((nodes[rank] >= initial_nodes) != to_joined_node) continue;
    if (!best || mix(partition, nodes[rank]) > mix(partition, nodes[*best])) best = rank;
  }
  return best.value_or(0);
}

}  // namespace

std::vector<NodeId> homes_of(uint32_t partitions, const Place& place, const Roster& roster) {
  std::vector<uint32_t> nodes = roster.nodes;
  if (nodes.empty()) {
    nodes.resize(place.nodes);
    std::iota(nodes.begin(), nodes.end(), 0U);
  }
  const uint32_t initial_nodes = roster.nodes.empty() ? place.nodes : roster.initial_nodes;
  std::vector<NodeId> homes(partitions);
  for (uint32_t partition = 0; partition < partitions; ++partition) {
    homes[partition] = NodeId{rank_of_home(partition, nodes, initial_nodes)};
  }
  return homes;
}

}  // namespace hemiola::table
