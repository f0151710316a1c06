// The state machine that runs the protocol of the distributed tables on one node. A table is a
// matrix of parameters, whose rows are divided into partitions that different nodes own. One object
// serves one generation, the time between two changes of the membership (the job's set of nodes).
//
// Besides its owner, other nodes may have a cached *copy* of a row, for fast access, and a
// *backup*, in case the owner fails.
//
// The class only connects the following parts, which docs/protocols/tables.md describes together:
//
//   Frames       (frames.h)              one reliable, ordered stream to each node
//   ClockTree    (clock_tree.h)          the step count of the slowest worker, and barriers
//   Recovery     (recovery/recovery.h)   who owns which partition after a change of the membership
//   TableService (table_service.h)       one for each table: its rows, copies and backups
//   SafePoints   (safe_points.h)         which updates would survive a failure
//   WorkerCalls  (worker_calls.h)        the requests of this node's workers
#pragma once

#include <memory>

#include "hemiola/core/state_machine.h"
#include "hemiola/table/table_set.h"

namespace hemiola {

class TableStateMachine : public StateMachine {
 public:
  // On the event Connected, which says that messages can be sent to all nodes, the state machine
  // runs the recovery if the membership has changed since training began. The recovery settles who
  // owns each partition. The state machine puts StateReady, an event for the rest of this node,
  // into the Outbox (see on()) when workers may start. A node that is leaving also has this state
  // machine, which then only transfers its rows to the others. `lost_rows` supplies partitions that
  // no node has any more, from a checkpoint. The arguments must outlive this.
  explicit TableStateMachine(TableSet& tables, RowSource* lost_rows = nullptr);
  ~TableStateMachine() override;

  // Handles one event, and appends its effects, such as messages to send, to `out`.
  void on(Event& event, Instant now, Outbox& out) override;

  // Moves all updates that are not in the backups yet into the TableSet, which holds this node's
  // data and outlives this object, so that the next generation still has them. REQUIRES: the
  // workers' Clients (their handles to the tables) are destroyed. Afterwards this object must get
  // no more events.
  void end_generation();

  // How many rows of failed nodes this node has recovered. Valid once it has reported StateReady.
  RowsRecovered rows_recovered() const;
  // Whether each partition that this node owns has backups on exactly the nodes that should have
  // one.
  bool is_replicated() const;

  // The sizes of what the protocol stores besides rows. They must not grow with time.
  struct Bookkeeping {
    size_t log_bytes = 0;          // updates that may have to be sent again
    size_t directory_entries = 0;  // owned rows whose changes are sent to other nodes' caches
    // In tables whose partitions move to the node that needs them (rotation/rotation.h): the
    // copies that this node keeps of partitions that it backs up or has passed on.
    size_t retained_partitions = 0;
  };
  Bookkeeping bookkeeping() const;

 private:
  class Parts;
  std::unique_ptr<Parts> parts_;
};

}  // namespace hemiola
