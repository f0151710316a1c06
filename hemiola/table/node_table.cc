#include "hemiola/table/node_table.h"

#include <algorithm>

#include "hemiola/table/frames.h"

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

size_t NodeTable::keys_per_section() const {
  return kSectionBytes / format.float_form().bytes() + 1;
}

void NodeTable::apply(UpdateKind kind, OptimizerStep step, std::span<const OwnedRow> rows,
                      const float* updates) {
  const size_t length = format.form_of(kind).row_length();
  if (format.adds()) {
    for (size_t i = 0; i < rows.size(); ++i) {
      if (i + kPrefetchDistance < rows.size())
        prefetch_row(rows[i + kPrefetchDistance].values, length);
      if (rows[i].values == nullptr) continue;
      const LatchGuard guard(*latches, rows[i].values);
      format.apply(kind, step, rows[i].values, updates + i * length);
    }
    return;
  }
  std::array<RowPair, 512> pairs;  // a longer run would hold its lock too long
  for (size_t i = 0; i < rows.size();) {
    const uint32_t lock = lock_of(rows[i].partition);
    size_t count = 0;
    for (; i < rows.size() && count < pairs.size() && lock_of(rows[i].partition) == lock; ++i) {
      pairs[count] = {rows[i].values, updates + i * length};
      count += rows[i].values != nullptr;
    }
    const auto guard = lock_partition(rows[i - 1].partition);
    format.apply(kind, step, std::span(pairs).first(count));
  }
}

void NodeTable::leave_unreported(std::span<const OwnedRow> owned,
                                 std::span<const std::shared_ptr<RemoteUpdates>> remote) {
  const std::lock_guard guard(unreported.mutex);
  unreported.owned.insert(unreported.owned.end(), owned.begin(), owned.end());
  unreported.remote.insert(unreported.remote.end(), remote.begin(), remote.end());
}

uint64_t load_partition(Partition& partition, uint32_t number, const TableSpec& spec,
                        TableId model_table, RowSource& source) {
  uint64_t loaded = 0;
  if (spec.sparse()) {
    source.each_in_partition(model_table, number, [&](Key key, std::span<const float> row) {
      partition.append(key, row.data());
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
