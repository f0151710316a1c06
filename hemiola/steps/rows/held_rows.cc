#include "hemiola/steps/rows/held_rows.h"

#include <fmt/format.h>

#include <algorithm>

#include "hemiola/core/finite.h"
#include "hemiola/core/random.h"
#include "hemiola/steps/messages.h"
#include "hemiola/table/node_table.h"
#include "hemiola/table/owner/row_expiry.h"
#include "hemiola/table/store/frozen_rows.h"
#include "hemiola/table/store/row_format.h"
#include "hemiola/unstable/core/hash.h"

namespace hemiola::steps {
namespace {

constexpr size_t kValuesAtOnce = 1 << 16;  // they stay in the cache from one loop to the next
constexpr size_t kValuesHashed = 128;      // of a table's partition
constexpr uint64_t kChecksPerLifetime = 4;

}  // namespace

struct HeldRows::Table {
  Table(TableId its_id, TableOptions its_options)
      : id(its_id), options(std::move(its_options)), store(spec, options.growth.admit_after) {}

  void keep_all_if_frozen(uint32_t partition) const {
    if (const auto rows = frozen.lock()) rows->keep_all(partition);
  }

  const TableId id;
  const TableOptions options;
  const TableSpec& spec = options.spec;
  const table::RowFormat format{options};
  table::RowStore store;
  std::weak_ptr<table::FrozenRows> frozen;
  std::vector<table::OwnedRow> found;  // scratch space
};

HeldRows::HeldRows(const Options& options) : sabotage_(options.tuning.sabotage) {
  for (TableId id{0}; id.value < options.tables.size(); ++id.value)
    tables_.push_back(std::make_shared<Table>(id, options.tables[id.value]));
}

RowStatus HeldRows::status() const {
  return {held_,
          {bytes, room, memory_limit},
          origin_ ? origin_->bytes : 0,
          origin_.has_value(),
          update.has_value()};
}

// A small dense table has fewer partitions than the others.
void HeldRows::for_each_table(uint32_t partition, const auto& action) const {
  for (const auto& table : tables_) {
    const auto lock = table->store.lock();
    if (partition < table->store.partitioning().count()) action(*table);
  }
}

RowResult HeldRows::result_of(uint64_t step) const {
  RowResult result{status().memory};
  auto partition = static_cast<uint32_t>(step * result.hashes.size());
  for (uint64_t& hash : result.hashes) {
    partition = (partition + 1) % kPartitions;
    if (!held_[partition]) continue;
    for_each_table(partition, [&](const Table& table) {
      const table::Partition& rows = *table.store.owned(partition);
      const size_t length = table.spec.row_length, first = mix(step, 0) / 2;
      for (size_t i = 0; i < rows.size() && i * length < kValuesHashed; ++i) {
        const std::span row(rows.row(static_cast<uint32_t>((first + i) % rows.size())), length);
        hash = mix(hash, hash_bytes(std::as_bytes(row)));
      }
    });
    hash |= 1;
  }
  return result;
}

void HeldRows::count_bytes() {
  uint64_t sum = 0;
  for (const auto& table : tables_)
    sum += table->store.owned_bytes() + table->store.bytes_of_push_counts();
  bytes = sum;
}

void HeldRows::load_from_origin(uint32_t partition) {
  require_well_formed(origin_.has_value());
  for_each_table(partition, [&](Table& table) {
    table::Partition& rows = table.store.reset(partition);
    if (RowSource* source = origin_->source.get()) {
      table::load_partition(rows, partition, table.spec, table.id, *source);
      if (table.spec.sparse())
        table.store.set_push_counts(partition, source->push_counts(table.id, partition));
    }
    table.store.own(partition, false);
  });
  held_[partition] = true;
  count_bytes();
}

void HeldRows::write_copy(uint32_t partition, Writer& out) const {
  require_well_formed(held_[partition]);
  for_each_table(partition, [&](const Table& table) {
    const table::Partition& rows = *table.store.owned(partition);
    const size_t row_bytes = table.spec.row_length * sizeof(float);
    out.put(rows.size());
    for (uint32_t slot = 0; slot < rows.size(); ++slot)
      std::memcpy(out.put(rows.key(slot)).skip(row_bytes), rows.row(slot), row_bytes);
    out.put_all<uint64_t>(table.store.push_counts(partition));
  });
}

void HeldRows::install_copy(uint32_t partition, Reader& in) {
  require_well_formed(partition < kPartitions && !held_[partition]);
  for_each_table(partition, [&](Table& table) {
    table::Partition& rows = table.store.reset(partition);
    const size_t row_bytes = table.spec.row_length * sizeof(float);
    const auto count = in.get<uint32_t>();
    require_well_formed(count <= in.left() / (sizeof(Key) + row_bytes) &&
                        (table.spec.sparse() || count == rows.size()));
    rows.materialise();
    for (uint32_t slot = 0; slot < count; ++slot) {
      const auto key = in.get<Key>();
      if (table.spec.sparse()) {
        rows.append(key, in.skip(row_bytes));
      } else {
        std::memcpy(rows.row(slot), in.skip(row_bytes), row_bytes);
      }
    }
    const auto counts = in.get_all<uint64_t>();
    if (sabotage_ != Sabotage::forgets_push_counts) table.store.set_push_counts(partition, counts);
    table.store.own(partition, false);
  });
  held_[partition] = true;
  count_bytes();
}

void HeldRows::drop(uint32_t partition) {
  for_each_table(partition, [&](Table& table) {
    table.keep_all_if_frozen(partition);
    table.store.drop(partition);
  });
  held_[partition] = false;
  count_bytes();
}

void HeldRows::read(TableId id, std::span<const Key> keys, const table::RowTargets& out) {
  Table& table = *tables_[id.value];
  table.found.resize(keys.size());
  table.store.find(keys, table.found, &out);
  for (size_t i = 0; i < keys.size(); ++i) {
    if (!table.found[i].values) initialise_row(table.spec, keys[i], {out[i], out.columns});
  }
}

void HeldRows::read_initial(TableId id, std::span<const Key> keys,
                            const table::RowTargets& out) const {
  for (size_t i = 0; i < keys.size(); ++i)
    initialise_row(tables_[id.value]->spec, keys[i], {out[i], out.columns});
}

void HeldRows::commit(uint64_t step) {
  origin_.reset();
  if (!update) return;
  for (const RowGradient& gradient : *update) apply(gradient, step);
  for (const auto& table : tables_) expire(*table, step);
  count_bytes();
}

void HeldRows::apply(const RowGradient& gradient, uint64_t step) {
  Table& table = *tables_[gradient.table.value];
  const OptimizerStep rates =
      optimizer_step(table.spec.optimizer, gradient.learning_rate, step + 1);
  const auto frozen = table.frozen.lock();
  const auto all_finite = vec().all_finite;
  std::vector<RowPair> pairs(kValuesAtOnce / table.spec.row_length + 1);
  for (size_t first = 0; first < gradient.keys.size(); first += pairs.size()) {
    const auto keys = std::span(gradient.keys)
                          .subspan(first, std::min(pairs.size(), gradient.keys.size() - first));
    table.found.resize(keys.size());
    table.store.find(keys, table.found);
    table.store.create_missing(keys, table.found);
    if (frozen) frozen->keep(table.found);
    size_t count = 0;
    for (size_t i = 0; i < keys.size(); ++i) {
      pairs[count] = {table.found[i].values, &gradient.values[(first + i) * table.spec.values()]};
      count += table.found[i].values != nullptr;
    }
    const auto changed = std::span(pairs).first(count);
    table.format.apply(table::UpdateKind::gradient, rates, changed);
    for (const RowPair& row : changed) {
      if (all_finite(row.to, table.spec.row_length)) continue;
      throw NonFiniteValue(fmt::format(
          "training diverged: a row of `{}` is NaN or infinite after step {}, so the model is not "
          "saved; lower the learning rate, or look for extreme values in the data",
          table.spec.name, step + 1));
    }
  }
}

// The partitions take turns, so that no step has to go through the whole table.
void HeldRows::expire(Table& table, uint64_t step) {
  const uint64_t lifetime = table.options.growth.expire_after;
  const uint64_t period = std::max<uint64_t>(lifetime / kChecksPerLifetime, 1);
  for (uint32_t partition = 0; lifetime > 0 && partition < kPartitions; ++partition) {
    if (!held_[partition] || (step + partition * period / kPartitions) % period != 0) continue;
    table.keep_all_if_frozen(partition);
    const auto lock = table.store.lock();
    table.store.remove_rows(
        partition, check_expiry(*table.store.owned(partition), table.options, step + 1).expired);
  }
}

std::vector<PartitionView> HeldRows::views_to_save(TableId id, bool freezes) {
  Table& table = *tables_[id.value];
  const auto lock = table.store.lock_shared();
  std::vector<PartitionView> views;
  for (uint32_t partition = 0; partition < table.store.partitioning().count(); ++partition) {
    if (!to_save[partition]) continue;
    views.push_back(table.store.owned(partition)->view());
    views.back().memory = tables_[id.value];
  }
  if (!freezes) return views;
  HEMIOLA_CHECK(table.frozen.expired());
  const auto frozen = std::make_shared<table::FrozenRows>(views);
  table.frozen = frozen;
  for (PartitionView& view : views) {
    view.frozen_copy = [frozen, number = view.number] { return frozen->copy_of(number); };
    const auto counts = table.store.push_counts(view.number);
    view.push_counts.assign(counts.begin(), counts.end());
  }
  return views;
}

uint64_t HeldRows::frozen_bytes() const {
  uint64_t sum = 0;
  for (const auto& table : tables_) {
    if (const auto frozen = table->frozen.lock()) sum += frozen->kept_bytes();
  }
  return sum;
}

}  // namespace hemiola::steps
