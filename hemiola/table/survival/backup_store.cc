#include "hemiola/table/survival/backup_store.h"

#include "hemiola/kernels/vec.h"

namespace hemiola {

BackupStore::BackupStore(const TableSet& tables) {
  for (uint32_t t = 0; t < tables.size(); ++t) {
    const Rows& rows = tables.rows(TableId{t});
    const uint32_t keys = rows.partition().rows();
    shelves_.push_back({rows.row_length(), Arena<uint32_t>(keys, true),
                        RowPool(keys, rows.stride()), Arena<Note>(keys)});
  }
}

bool BackupStore::put(TableId table, const RowVersion& head, std::span<const UnitRecord> units,
                      const float* row) {
  Shelf& backup_store = shelves_[table.value];
  if (head.key.value >= backup_store.slots.size()) return false;
  uint32_t& slot = backup_store.slots[head.key.value];
  if (slot == 0) {
    ++backup_store.held;
    slot = backup_store.rows.take() + 1;
  }
  backup_store.notes[slot - 1] = {generation_, head.moves, first_ + units_.size(), units.size()};
  for (const UnitRecord& unit : units) units_.push_back(unit);
  vec().copy(backup_store.rows.row(slot - 1), row, backup_store.length);
  return true;
}

bool BackupStore::put(const Bytes& message) {
  Reader reader(message);
  const TableId table = reader.get<TableHead>().table;
  if (!reader.ok() || table.value >= shelves_.size()) return false;
  const Shelf& backup_store = shelves_[table.value];
  std::vector<std::pair<RowVersion, const UnitRecord*>> records;
  while (reader.left() > 0) {
    const auto version = reader.get<RowVersion>();
    records.emplace_back(
        version, reinterpret_cast<const UnitRecord*>(reader.skip_all<UnitRecord>(version.units)));
    reader.skip_all<float>(backup_store.length);
    if (!reader.ok() || version.key.value >= backup_store.slots.size()) return false;
    __builtin_prefetch(&backup_store.slots[version.key.value]);
  }
  for (size_t i = 0; i < records.size(); ++i) {
    const Key later = records[std::min(i + Copies::kAhead, records.size() - 1)].first.key;
    if (const uint32_t slot = backup_store.slots[later.value]) {
      prefetch_row(backup_store.rows.row(slot - 1), backup_store.length);
      __builtin_prefetch(&backup_store.notes[slot - 1]);
    }
    const auto& [version, units] = records[i];
    put(table, version, {units, version.units},
        reinterpret_cast<const float*>(units + version.units));
  }
  return true;
}

void BackupStore::begin(uint32_t generation, std::span<const Bytes> early) {
  generation_ = generation;
  first_ += std::exchange(units_, {}).size();
  for (const Bytes& message : early) put(message);
}

void BackupStore::prune(const std::vector<uint32_t>& low) {
  for (; !units_.empty(); units_.pop_front(), ++first_) {
    const UnitRecord& unit = units_.front();
    if (unit.origin < low.size() && !is_later(low[unit.origin], unit.batch)) return;
  }
}

BackupStore::Found BackupStore::find(TableId table, Key key) const {
  const Shelf& backup_store = shelves_[table.value];
  const uint32_t slot = backup_store.slots[key.value];
  if (slot == 0) return {};
  const Note& note = backup_store.notes[slot - 1];
  Found found{note.generation, note.moves, {}, backup_store.rows.row(slot - 1)};
  for (uint64_t at = std::max<uint64_t>(note.first, first_); at < note.first + note.units; ++at) {
    found.units.push_back(units_[at - first_]);
  }
  return found;
}

// Keeps a newer version that has come back since.
bool BackupStore::gone(TableId table, const GoneRecord& record) {
  Shelf& backup_store = shelves_[table.value];
  if (record.key.value >= backup_store.slots.size()) return false;
  uint32_t& slot = backup_store.slots[record.key.value];
  if (slot == 0) return true;
  const Note& note = backup_store.notes[slot - 1];
  if (note.generation == generation_ && note.moves >= record.moves) return true;
  backup_store.rows.give_back(std::exchange(slot, 0) - 1);
  --backup_store.held;
  return true;
}

}  // namespace hemiola
