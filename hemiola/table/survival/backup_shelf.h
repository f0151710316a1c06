// Backups of another node's rows, with their units. Nobody reads them while that node lives.
#pragma once

#include <memory>
#include <span>
#include <unordered_map>
#include <vector>

#include "hemiola/core/memory/arena.h"
#include "hemiola/table/rows/survival_messages.h"
#include "hemiola/table/rows/table_set.h"

namespace hemiola {

// Costs 4 bytes per key, and a row and 8 bytes per row that was ever changed.
class BackupShelf {
 public:
  explicit BackupShelf(const TableSet& tables);

  // False: there is no such row.
  bool put(TableId table, const RowVersion& head, std::span<const UnitRecord> units,
           const float* row);
  bool gone(TableId table, const GoneRecord& record);

  struct Found {
    uint32_t moves = 0;
    std::span<const UnitRecord> units;
    const float* row = nullptr;  // nullptr: there is none
  };
  Found find(TableId table, Key key) const;
  // `newer` has the changes under the next membership, in which the same node owns `rows` as node
  // `owner`. Keeps what that node still owns, and takes those changes.
  void go_on(std::span<const Rows* const> rows, NodeId owner, BackupShelf& newer);
  uint32_t held(TableId table) const { return shelves_[table.value].held; }

 private:
  struct Shelf {
    uint32_t length = 0;
    size_t stride = 0;
    Arena<uint32_t> slots;  // by key: slot + 1; 0: none
    Arena<float> rows;      // by slot
    Arena<uint32_t> moves;
    std::unordered_map<uint32_t, std::vector<UnitRecord>> units;  // by key, where there are any
    std::vector<uint32_t> free;
    uint32_t made = 0;
    uint32_t held = 0;
  };
  std::vector<Shelf> shelves_;
};

}  // namespace hemiola
