#include "hemiola/table/recovery/ownership_plan.h"

#include <algorithm>

namespace hemiola::table {
namespace {

using PlannedCopy = PartitionPlan::Copy;

// On entry `plan.current` has all copies. This picks the source among them, and moves those that
// are too old to `plan.stale`.
void choose_source(PartitionPlan& plan, NodeId home, Sabotage sabotage) {
  const auto preference_key = [&](const PlannedCopy& copy) {
    const uint64_t version = copy.record.version;
    return std::pair(sabotage == Sabotage::stale_copy_wins ? ~version : version, copy.node == home);
  };
  plan.lost_its_owner =
      std::ranges::none_of(plan.current, [](auto& copy) { return copy.record.is_primary; });
  if (plan.current.empty()) return;
  plan.source = std::ranges::max(plan.current, {}, preference_key);
  std::erase_if(plan.current, [&](const PlannedCopy& copy) {
    const CopyRecord& newest = plan.source->record;
    const bool is_current =
        copy.record.version >= newest.base_version && copy.record.version <= newest.version;
    if (!is_current) plan.stale.push_back(copy.node);
    return !is_current || copy.node == plan.source->node;
  });
}

NodeId choose_owner(const PartitionPlan& plan, NodeId home, bool is_large, const Place& place) {
  const auto is_member = [&](const PlannedCopy& copy) { return copy.node.value < place.nodes; };
  const bool home_is_current = std::ranges::count(plan.current, home, &PlannedCopy::node) > 0;
  if (!is_large || !plan.source || home_is_current) return home;
  if (is_member(*plan.source)) return plan.source->node;
  const auto member = std::ranges::find_if(plan.current, is_member);
  return member != plan.current.end() ? member->node : home;
}

}  // namespace

OwnershipPlan plan_ownership(std::span<const std::vector<CopyRecord>> inventories,
                             std::span<const NodeId> homes, const Place& place,
                             const TableOptions& options) {
  OwnershipPlan plan;
  plan.partitions.resize(homes.size());
  for (NodeId node{0}; node.value < inventories.size(); ++node.value) {
    for (const CopyRecord& record : inventories[node.value]) {
      plan.partitions[record.partition].current.push_back({node, record});
    }
  }
  for (size_t number = 0; number < homes.size(); ++number) {
    PartitionPlan& partition = plan.partitions[number];
    choose_source(partition, homes[number], options.sabotage);
    if (partition.source) plan.rows += partition.source->record.rows;
  }
  plan.is_large = plan.rows * options.spec.row_length * sizeof(float) > options.large_bytes;
  for (size_t number = 0; number < homes.size(); ++number) {
    PartitionPlan& partition = plan.partitions[number];
    partition.owner = choose_owner(partition, homes[number], plan.is_large, place);
    plan.is_balanced &= partition.owner == homes[number];
  }
  return plan;
}

}  // namespace hemiola::table
