// All that the tables of one node held when their generation ended.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "hemiola/core/place.h"
#include "hemiola/table/rows/rows.h"
#include "hemiola/table/survival/backup_store.h"
#include "hemiola/table/survival/journal.h"

namespace hemiola {

// A row that was given away and may be nowhere else yet: where it is in a `give` message, and
// updates that the new owner has sent since, and added itself when it took the row.
struct Migration {
  NodeId to;
  uint32_t moves = 0;   // including this one
  uint64_t number = 0;  // in the giver's count
  Bytes message;
  size_t at = 0;
  std::vector<float> more;
  std::vector<UnitRecord> more_units;
};

using RowList = std::vector<std::pair<TableId, Key>>;

// What a generation has done to the rows before workers ran.
struct Undo {
  std::vector<std::span<float>> rows;
  std::vector<float> values;  // that those had
  RowList made;               // of tables that adapt

  void save(std::span<float> row) {
    rows.push_back(row);
    values.insert(values.end(), row.begin(), row.end());
  }
  void apply(std::span<const std::unique_ptr<Rows>> tables) const;
};

struct TableGeneration {
  uint32_t number = 1;
  uint32_t before = 0;  // rows or backups of that generation were still moving; 0: none
  Place place;
  Homes homes;
  std::optional<NodeId> kept_by;  // the present rank of the node that had this one's backups
  bool vouches = false;           // each row that backed() changed has a backup here
  std::vector<std::unique_ptr<Rows>> tables;

  // If no worker had run yet.
  Undo undo;
  std::vector<Bytes> early_backups;

  // What was under way. It is needed until workers run again.
  struct Loose {
    std::vector<uint32_t> received;  // by rank: the number of its last `change` in the stream
    std::vector<Bytes> sent;         // own `change` messages that rows or their backups may lack
    RowList unsent;
    std::vector<float> deltas;  // of those
    RowList unsafe;             // own and given rows whose last change may lack a backup
    std::map<std::pair<TableId, Key>, Migration> given;
    std::vector<std::unique_ptr<UnitLog>> logs;  // by table, where units were logged
  } loose;

  // Calls f(unit) for the updates in a row that this node owned.
  template <class F>
  void each_unit(TableId table, Key key, F&& f) const {
    if (!loose.logs[table.value]) return;
    loose.logs[table.value]->each(key, [&](const UnitLog::Entry& entry) {
      if (!entry.migration) f(entry.unit);
    });
  }
  NodeId backed() const { return NodeId{(place.self.value + place.nodes - 1) % place.nodes}; }
};

}  // namespace hemiola
