// Backups of another node's rows, with their units. Nobody reads them while that node lives. The
// store outlasts generations, and each backup says in which one it came.
#pragma once

#include <deque>
#include <span>
#include <vector>

#include "hemiola/core/memory/row_pool.h"
#include "hemiola/table/rows/survival_messages.h"
#include "hemiola/table/rows/table_set.h"

namespace hemiola {

// Costs 4 bytes per key, and a row and 16 bytes per row that was ever changed.
class BackupStore {
 public:
  explicit BackupStore(const TableSet& tables);

  // Backups are of this generation from now on. early: its first `backup` messages.
  void begin(uint32_t generation, std::span<const Bytes> early);
  // Takes a `backup` message. False: it cannot be read.
  bool put(const Bytes& message);
  // Forgets units that no origin keeps any more, as UnitLog::prune.
  void prune(const std::vector<uint32_t>& low);

  // False: there is no such row.
  bool put(TableId table, const RowVersion& head, std::span<const UnitRecord> units,
           const float* row);
  bool gone(TableId table, const GoneRecord& record);

  struct Found {
    uint32_t generation = 0, moves = 0;
    std::vector<UnitRecord> units;
    const float* row = nullptr;  // nullptr: there is none
  };
  Found find(TableId table, Key key) const;
  uint32_t held(TableId table) const { return shelves_[table.value].held; }

 private:
  struct Note {
    uint32_t generation, moves;
    uint64_t first : 44, units : 20;  // places in units_
  };
  struct Shelf {
    uint32_t length = 0;
    Arena<uint32_t> slots;  // by key: slot + 1; 0: none
    RowPool rows;
    Arena<Note> notes;  // by slot
    uint32_t held = 0;
  };
  std::vector<Shelf> shelves_;
  uint32_t generation_ = 1;
  std::deque<UnitRecord> units_;  // in order of arrival
  uint64_t first_ = 0;            // place of units_.front()
};

}  // namespace hemiola
