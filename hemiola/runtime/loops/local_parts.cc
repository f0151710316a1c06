#include "hemiola/runtime/loops/local_parts.h"

#include <set>
#include <utility>

namespace hemiola::runtime {
namespace {

// The partitions of the first rotated table that are on this node.
std::set<uint64_t> rotated_partitions_on(const TableSet& tables) {
  const auto& rotated = tables.options(TableId{0}).rotated;
  if (!rotated) return {};
  const RowPartitions& range = rotated->partitions;
  std::set<uint64_t> local_partitions;
  for (const PartitionView& view : tables.owned_partitions(TableId{0})) {
    if (view.first_key - range.first < range.count)
      local_partitions.insert(view.first_key - range.first);
  }
  return local_partitions;
}

bool assigns_parts_by_partition(const WorkerGeneration& generation, const Evaluation& evaluation) {
  return generation.node.tables.rotated() && evaluation.partition_of;
}

std::vector<uint32_t> local_parts(WorkerGeneration& generation, const Evaluation& evaluation) {
  const TableSet& tables = generation.node.tables;
  const Place& place = tables.place();
  const bool by_partition = assigns_parts_by_partition(generation, evaluation);
  std::set<uint64_t> local_partitions;
  if (by_partition && generation.is_first_of_node())
    local_partitions = rotated_partitions_on(tables);
  std::vector<double> node_of(evaluation.parts);
  for (uint32_t part = 0; part < evaluation.parts; ++part) {
    if (!by_partition) {
      node_of[part] = part;
    } else if (local_partitions.contains(evaluation.partition_of(part).value)) {
      node_of[part] = place.self.value;
    }
  }
  // The sum assigns each part to exactly one node, even if its partition is moving between two
  // nodes.
  if (by_partition) node_of = generation.sum(std::move(node_of));
  std::vector<uint32_t> parts;
  uint32_t parts_to_skip = generation.port.worker().value - place.first_worker().value;
  for (uint32_t part = 0; part < evaluation.parts; ++part) {
    if (static_cast<uint32_t>(node_of[part]) % place.nodes != place.self.value) continue;
    if (parts_to_skip == 0) parts.push_back(part);
    parts_to_skip = parts_to_skip == 0 ? place.workers_per_node - 1 : parts_to_skip - 1;
  }
  return parts;
}

}  // namespace

void for_each_local_part(WorkerGeneration& generation, const Evaluation& evaluation,
                         const std::function<void(uint32_t part)>& evaluate_part) {
  // Parts that are assigned by partition share their copies of the other nodes' partitions.
  const bool keeps_copies = assigns_parts_by_partition(generation, evaluation);
  for (const uint32_t part : local_parts(generation, evaluation)) {
    evaluate_part(part);
    if (!keeps_copies) generation.state->evaluation().release_rows();
  }
  if (keeps_copies) generation.state->evaluation().release_rows();
}

}  // namespace hemiola::runtime
