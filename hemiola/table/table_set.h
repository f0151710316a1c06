// One node's part of the distributed tables of parameters: the memory that its workers (training
// threads) share with its event loop, which handles the node's messages.
//
// A table is a matrix whose rows are grouped into *partitions*. Each partition is stored by one
// node, its *owner*, and another node may keep a *backup* of it. Other nodes cache the rows that
// they use.
//
// Once training has begun, a node keeps its TableSet through all generations (the times between two
// changes of the membership, which is the set of nodes). Each worker uses it through its own Client
// (client.h). In every generation a new TableStateMachine (state_machine.h) runs in the event loop
// and exchanges rows and updates with the other nodes.
//
//   TableSet tables(setup, place, roster);       // when the job begins
//   TableStateMachine first(tables);
//   ...
//   first.end_generation();                      // the membership has changed, and workers stopped
//   tables.begin_generation(new_place, new_roster);
//   TableStateMachine second(tables, &checkpoint);
#pragma once

#include <atomic>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "hemiola/core/place.h"
#include "hemiola/core/state_machine.h"
#include "hemiola/table/options/options.h"
#include "hemiola/table/options/sampling.h"
#include "hemiola/table/recovery/layout.h"
#include "hemiola/table/recovery/row_source.h"
#include "hemiola/table/store/partition_view.h"

namespace hemiola {

namespace table {
struct NodeTable;
}

// The configuration of the tables, which is the same on all nodes and in all generations.
struct TableSetup {
  std::vector<TableOptions> tables;
  Sampling sampling = {};  // how workers draw random rows, such as negative samples
  uint32_t copies = 1;     // on how many nodes each row is stored, 1 or 2
  // The memory for copies of other nodes' rows, in all tables together. The rows that the current
  // steps of the node's workers are using may exceed it.
  size_t cache_bytes = size_t{256} << 20;
};

class TableSet {
 public:
  enum class Start : uint8_t {
    with_job,   // all nodes begin now, and all rows have their initial values
    as_joiner,  // the job has begun without this node, which gets its rows from the others
  };

  // `place` has this node's rank (its position among the current nodes) and the numbers of nodes
  // and workers. `roster` says which node has each rank. Throws Error for invalid options.
  TableSet(TableSetup setup, const Place& place, Roster roster = {}, Start start = Start::with_job);
  ~TableSet();

  // Replaces the initial values of this node's rows and backups by those from `source`, such as a
  // checkpoint. All nodes must call it, with sources of equal content, before their first
  // TableStateMachine starts. The source must be ready for reading, because load() does not call
  // RowSource::open().
  void load(RowSource& source);
  // REQUIRES: TableStateMachine::end_generation() was called for the last generation.
  void begin_generation(const Place& place, Roster roster);

  const Place& place() const { return place_; }
  const Roster& roster() const { return roster_; }
  // Whether the generation begins with a *recovery*, in which the nodes agree on the partitions'
  // new owners and restore those of failed nodes (recovery/recovery.h).
  bool recovers() const { return recovers_; }
  // Distinguishes this process from all others that the job has had.
  uint64_t identity() const { return identity_; }
  static uint64_t identity_of_initial_node(NodeId rank);  // of a node that began with the job
  uint32_t copies() const { return std::min(setup_.copies, place_.nodes); }
  const Sampling& sampling() const { return setup_.sampling; }

  uint32_t size() const { return static_cast<uint32_t>(tables_.size()); }
  const TableOptions& options(TableId table) const { return setup_.tables[table.value]; }
  table::NodeTable& operator[](TableId table) const { return *tables_[table.value]; }
  TableId find(std::string_view name) const;  // throws Error if there is no such table

  // Normally each table that the model declares is one table of this set. The exception is a
  // *rotated* table, whose partitions move as a whole to the node whose workers will use them next
  // (rotation/rotation.h). One table of the model may be split by ranges of rows into several
  // consecutive rotated tables. Saved models and checkpoints number tables as the model does.
  bool rotated() const;  // whether any table is rotated
  // The number of tables of the model.
  uint32_t model_table_count() const { return static_cast<uint32_t>(model_starts_.size()) - 1; }
  const TableSpec& model_spec(TableId model_table) const;
  TableId model_table_of(TableId table) const;

  // This node's own partitions of a table of the model. Their keys (row ids) are those of the
  // model's table, even if that table has been split. After a barrier they contain all updates.
  // Rotated partitions may be on their way between two nodes, and are then in no node's result. In
  // other tables, no row changes its owner during a generation.
  std::vector<PartitionView> owned_partitions(TableId model_table) const;

  // The owner's copy of a partition, or a backup. All copies of one partition have the same `id`,
  // and the one with the highest version is the newest.
  struct PartitionCopy {
    uint32_t id = 0;  // from 0 to partition_count(model_table) - 1
    uint64_t version = 0;
    PartitionView view;
  };
  // All copies on this node. Only the event loop may call it, while no worker trains.
  std::vector<PartitionCopy> partition_copies(TableId model_table) const;
  uint32_t partition_count(TableId model_table) const;

  // Any thread may call these.
  struct Memory {
    uint64_t owned_bytes = 0;   // rows, their keys, and the hash index that finds them
    uint64_t backup_bytes = 0;  // the same for backups of other nodes' partitions
    uint64_t cache_bytes = 0;   // cached rows of other nodes
  };
  Memory memory() const;
  // How often in this generation a rotated partition has moved to this node, or the node has
  // obtained a lease on a row. A *lease* is the right to change a row of another node without
  // telling the owner, until the owner asks for the changes.
  uint64_t relocations(TableId table) const;

  // For tests: in which way this node has a row. Only the event loop's thread may call holding().
  enum class Holding : uint8_t {
    none,
    copy,        // a cached copy
    exclusive,   // this node may change the row without telling others: it holds a lease or a
                 // rotated partition, or owns the row and has not leased it out
    leased_out,  // this node owns the row, and another holds a lease
  };
  Holding holding(TableId table, Key key) const;

  // The tightest staleness bound of all tables: how many steps a worker may be ahead of the
  // slowest.
  const StalenessRule& tightest_staleness() const { return tightest_staleness_; }
  // True if no other thread or node needs to know when a worker *ticks*, that is, ends a step. This
  // requires a job of one node without rotated tables, in which either there is only one worker or
  // no table has a staleness bound.
  bool ticks_are_local() const { return ticks_are_local_; }
  // True if all tables are rotated and have no staleness bound, so that a tick need not be reported
  // to other nodes.
  bool ticks_send_no_messages() const { return ticks_send_no_messages_; }

  // The event loop publishes the following for the workers.

  // The clock (count of steps) of the slowest worker. This node's rows contain all updates of
  // earlier clocks.
  std::atomic<int32_t> slowest{0};
  // Whether there are partitions that have backups on other nodes, or that are copied in the
  // background to nodes that will become their owners in a later generation, to balance the load.
  // Only then does a worker have to wait when it calls Client::request_safe_point() to make its
  // updates survive the failure of its node.
  std::atomic<bool> has_backups{false};
  // Client::request_safe_point() returns increasing numbers. Once safe_point has reached one of
  // them, the changes that the worker made before that call are in the backups.
  std::atomic<uint64_t> safe_point{0};

  // This is set on all nodes when the job is about to end because one of them has too little memory
  // for its rows. After a change of the membership, the partitions of tables above
  // TableOptions::large_bytes are copied to new backups or owners in the background. This flag
  // pauses that copying, because it would take more memory. It does not affect rotated tables.
  std::atomic<bool> pause_copying{false};

  // Counts of the rows that this node has restored after failures since workers last ran. The node
  // reports them to the node that coordinates the job, and clears them when the workers start. If a
  // generation ends before that, the next one must report these rows too.
  RowsRecovered unreported_recovery;

 private:
  void prepare_generation();
  // The tables of this set that hold a table of the model.
  std::span<const std::unique_ptr<table::NodeTable>> parts_of(TableId model_table) const;
  // Throws Error unless random rows can be drawn from the table and the keys that `source` names.
  void check(const Sampling::Source& source) const;

  const TableSetup setup_;
  Place place_;
  Roster roster_;
  bool recovers_;
  const uint64_t identity_;
  std::vector<std::unique_ptr<table::NodeTable>> tables_;
  // By table of the model, the first table that holds it. The last element is size().
  std::vector<uint32_t> model_starts_;
  StalenessRule tightest_staleness_;
  bool ticks_are_local_ = true;
  bool ticks_send_no_messages_ = true;
};

}  // namespace hemiola
