#include "hemiola/runtime/rows/owned_keys.h"

#include <utility>

#include "hemiola/steps/rows/held_rows.h"

namespace hemiola::runtime {

// The workers of a node take its partitions in turn.
std::vector<PartitionView> own_partitions(WorkerGeneration& generation, TableId table) {
  const uint32_t workers = generation.place().workers_per_node;
  steps::HeldRows* const exact_rows = generation.node.exact_rows;
  std::vector<PartitionView> own, owned = exact_rows
                                              ? exact_rows->views_to_save(table, false)
                                              : generation.node.tables.owned_partitions(table);
  for (size_t i = generation.port.worker().value % workers; i < owned.size(); i += workers) {
    own.push_back(std::move(owned[i]));
  }
  return own;
}

std::vector<int64_t> owned_keys(WorkerGeneration& generation, TableId table,
                                const TableSpec& spec) {
  std::vector<int64_t> keys;
  if (!spec.sparse()) {
    const uint32_t workers = generation.place().workers();
    for (int64_t k = generation.port.worker().value; k < spec.rows; k += workers) keys.push_back(k);
    return keys;
  }
  keys.reserve(count_owned_keys(generation, table, spec));
  for (const PartitionView& partition : own_partitions(generation, table)) {
    for (uint32_t i = 0; i < partition.rows; ++i) {
      keys.push_back(static_cast<int64_t>(partition.key(i).value));
    }
  }
  return keys;
}

uint64_t count_owned_keys(WorkerGeneration& generation, TableId table, const TableSpec& spec) {
  if (!spec.sparse()) {
    return RowPartitions{.rows = spec.rows, .count = generation.place().workers()}.rows_in(
        generation.port.worker().value);
  }
  uint64_t rows = 0;
  for (const PartitionView& partition : own_partitions(generation, table)) rows += partition.rows;
  return rows;
}

}  // namespace hemiola::runtime
