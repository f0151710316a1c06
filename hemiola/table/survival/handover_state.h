// How tables survive a change of the membership: one generation ends, and another begins.
//
// When a node fails, leaves or joins, each node parks its workers, takes the handover state from
// its table state machine and destroys it. The new state machines start from the handover state
// (table/survival/restore.h): rows go to their new owners, rows of failed nodes come from their
// backups, and updates that were in flight are added once.
//
// With copies = 2 a single failure loses only what the failed node's own workers changed in place
// since its last backup round. With copies = 1 rows that only the failed node had come from a
// RowSource, or return to their initial values.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/table/survival/generation.h"

namespace hemiola {

// What a node saved from its tables, their rows included; empty if it is new.
struct TableHandoverState {
  // The oldest first. Usually one; more if rows were still moving. If the last ended before workers
  // ran here, this node cannot know whether it counts, and the nodes find out together.
  std::vector<std::unique_ptr<TableGeneration>> generations;
  std::shared_ptr<BackupStore> backups;
  uint32_t valid = 0;  // the last generation in which workers ran, as known here
};

// The rows among it; none if the node is new.
std::span<const std::unique_ptr<Rows>> tables_of(const TableHandoverState& handover_state);

// A table state machine from whose state the next generation starts.
class TableSurvivor : public StateMachine {
 public:
  // Returns that state. The workers are parked and their calls dropped; neither this machine nor
  // its tables may be used any more.
  virtual TableHandoverState handover_state() = 0;
};

// Supplies rows that no node has any more, for example from a checkpoint.
class RowSource {
 public:
  virtual ~RowSource() = default;
  // The newest source that this node has, by a growing number; 0: none.
  virtual uint32_t newest() { return 0; }
  // Opens the newest source that any node has, so that all use the same. Returns its name for
  // people ("the checkpoint of epoch 3"); empty: there is none, and fill() is not called.
  virtual std::string open(uint32_t number) = 0;
  // False: the row returns to its initial value.
  virtual bool fill(TableId table, Key key, std::span<float> row) = 0;
  // fill() will not be called again.
  virtual void close() {}
};

// From what a table state machine resumes.
struct TableRestore {
  TableHandoverState handover_state;  // empty: this node is new
  // By rank in the last membership, in which the handover state was made: the rank in the new one;
  // nullopt: the node is gone. Nodes without an old rank are new. A new node may leave this empty.
  std::vector<std::optional<NodeId>> now;
  RowSource* lost_rows = nullptr;  // may be nullptr; outlives the machine
};

}  // namespace hemiola
