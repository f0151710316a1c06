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

}  // namespace hemiola
