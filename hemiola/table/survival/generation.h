// All that the tables of one node held when their generation ended. It no longer changes.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "hemiola/core/place.h"
#include "hemiola/table/rows/rows.h"
#include "hemiola/table/survival/backup_shelf.h"
#include "hemiola/table/survival/journal.h"

namespace hemiola {

// A row that was given away and may be nowhere else yet: where it is in a `give` message, and
// updates that the new owner has sent since, and added itself when it took the row.
struct Gift {
  NodeId to;
  uint32_t moves = 0;   // including this one
  uint64_t number = 0;  // in the giver's count
  Bytes message;
  size_t at = 0;
  std::vector<float> more;
  std::vector<UnitRecord> more_units;
};

// What is to be added to rows, by table and key.
using Additions = std::map<std::pair<TableId, Key>, std::vector<float>>;

struct TableGeneration {
  struct Unsent {  // held-back updates of rows without a copy
    TableId table;
    Key key;
    std::vector<float> delta;
  };
  struct Given {
    TableId table;
    Key key;
    Gift gift;
  };

  uint32_t number = 1;
  Place place;
  Homes homes;
  bool tracks = false;  // Rows::was_changed tells which rows may not have their initial values
  // By old rank: the present one; nullopt: the node is gone.
  std::vector<std::optional<NodeId>> now;
  std::vector<std::unique_ptr<Rows>> tables;
  Additions additions;  // to these rows, if no worker had run yet

  std::vector<uint32_t> received;  // by old rank: the number of its last `change` in the stream
  std::vector<Bytes> sent;         // own `change` messages that rows or their backups may lack
  // Tables that adapt:
  std::vector<Arena<uint32_t>> moves;  // by table and key: how often it had moved
  std::vector<Given> given;
  std::vector<Unsent> unsent;

  std::vector<std::unique_ptr<UnitLog>> logs;  // by table, where units were logged
  std::unique_ptr<BackupShelf> backups;        // of the previous node's rows; or nullptr
  bool adopts = false;  // `backups` lacks what the generation before it has, of the same node
  std::vector<std::pair<TableId, Key>> unsafe;  // own rows whose last change may lack a backup
  bool vouches = true;                          // rows missing in `backups` were never changed

  bool gone(NodeId then) const { return !now[then.value]; }
  NodeId kept_by() const { return NodeId{(place.self.value + 1) % place.nodes}; }
  NodeId backed() const { return NodeId{(place.self.value + place.nodes - 1) % place.nodes}; }
};

}  // namespace hemiola
