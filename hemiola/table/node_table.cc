#include "hemiola/table/node_table.h"

#include <algorithm>

namespace hemiola::table {

NodeTable::NodeTable(TableId table_id, const TableOptions& table_options, size_t cache_rows)
    : id(table_id),
      options(table_options),
      format(options),
      cache_capacity(cache_rows),
      policy(options, !options.spec.sparse() && cache_rows >= options.spec.rows) {
  if (options.placement.rotates()) {
    rotated.emplace().all.resize(options.spec.rows);
  } else {
    store.emplace(options.spec, options.growth.admit_after);
  }
}

void NodeTable::leave_unreported(std::span<const OwnedRow> owned, RemoteUpdates remote) {
  const std::lock_guard guard(unreported.mutex);
  unreported.owned.insert(unreported.owned.end(), owned.begin(), owned.end());
  if (!remote.keys.empty()) unreported.remote.push_back(std::move(remote));
}

uint64_t load_partition(Partition& partition, uint32_t number, const TableSpec& spec,
                        TableId model_table, RowSource& source) {
  uint64_t loaded = 0;
  if (spec.sparse()) {
    source.each_in_partition(model_table, number, [&](Key key, std::span<const float> row) {
      std::ranges::copy(row.first(spec.row_length), partition.row(partition.append(key)));
      ++loaded;
    });
    return loaded;
  }
  partition.materialise();
  for (uint32_t slot = 0; slot < partition.size(); ++slot) {
    loaded += source.fill(model_table, partition.key(slot), {partition.row(slot), spec.row_length});
  }
  return loaded;
}

PartitionBuffer initial_buffer(const TableOptions& options, uint32_t partition) {
  auto buffer = std::make_shared<Arena<float>>(options.spec.row_length);
  options.initialise(Key{partition}, buffer->data());
  return buffer;
}

}  // namespace hemiola::table
