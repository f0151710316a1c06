// Runs the tables' protocol (docs/protocols/tables.md) on one node for one generation. It only
// connects Frames, ClockTree, Recovery, SafePoints, WorkerCalls and each table's TableService.
#pragma once

#include <memory>

#include "hemiola/core/state_machine.h"
#include "hemiola/table/table_set.h"

namespace hemiola {

class TableStateMachine : public StateMachine {
 public:
  // On Connected it runs the recovery, if one is needed, and it reports StateReady when workers may
  // start. On a leaving node it only transfers the rows to the others. The arguments must outlive
  // this.
  explicit TableStateMachine(TableSet& tables, RowSource* lost_rows = nullptr);
  ~TableStateMachine() override;

  void on(Event& event, Instant now, Outbox& out) override;

  // Moves all updates that are not safe yet into the TableSet, for the next generation. Afterwards
  // this object must get no more events. REQUIRES: the workers' Clients are destroyed.
  void end_generation();

  // How many rows of failed nodes this node has recovered. Valid once it has reported StateReady.
  RowsRecovered rows_recovered() const;
  // Whether each owned partition has exactly the backups that it should have.
  bool is_replicated() const;

  // The sizes of what the protocol stores besides rows. They must not grow with time.
  struct Bookkeeping {
    size_t log_bytes = 0;          // updates that may have to be sent again
    size_t directory_entries = 0;  // owned rows whose changes are sent to other nodes' caches
    // The copies of rotated partitions that this node backs up or has passed on.
    size_t retained_partitions = 0;
  };
  Bookkeeping bookkeeping() const;
  // For tests: how many tables the events so far have involved, summed over the events.
  uint64_t polls() const;

 private:
  class Parts;
  std::unique_ptr<Parts> parts_;
};

}  // namespace hemiola
