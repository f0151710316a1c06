// One node's part of the distributed tables of parameters: the memory that its workers and its
// event loop share.
//
// A TableSet lives as long as the node, through all generations (the times between two changes of
// the membership, which is the set of nodes). Workers use it through a Client each (client.h). In
// every generation a new TableStateMachine (state_machine.h) runs the protocol on it.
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

// The same on all nodes and in all generations.
struct TableSetup {
  std::vector<TableOptions> tables;
  Sampling sampling = {};
  uint32_t copies = 1;  // on how many nodes each row is stored, 1 or 2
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

  // `place` has this node's rank and the numbers of nodes and workers, and `roster` identifies the
  // members. Throws Error for invalid options.
  TableSet(TableSetup setup, const Place& place, Roster roster = {}, Start start = Start::with_job);
  ~TableSet();

  // Replaces the initial values of this node's rows and backups. All nodes must call it, with the
  // same rows, before their first state machine starts. RowSource::open() is not called.
  void load(RowSource& source);
  // REQUIRES: TableStateMachine::end_generation() was called for the last generation.
  void begin_generation(const Place& place, Roster roster);

  const Place& place() const { return place_; }
  const Roster& roster() const { return roster_; }
  // Whether the generation begins with a recovery (recovery/recovery.h).
  bool recovers() const { return recovers_; }
  // Distinguishes this process from all others that the job has had.
  uint64_t identity() const { return identity_; }
  static uint64_t identity_of_founder(NodeId rank);  // of a node that began with the job
  uint32_t copies() const { return std::min(setup_.copies, place_.nodes); }
  const Sampling& sampling() const { return setup_.sampling; }

  uint32_t size() const { return static_cast<uint32_t>(tables_.size()); }
  const TableOptions& options(TableId table) const { return setup_.tables[table.value]; }
  table::NodeTable& operator[](TableId table) const { return *tables_[table.value]; }
  TableId find(std::string_view name) const;

  // The tables of the model differ from the tables of this set only under rotation, where whole
  // partitions move between nodes (rotation/rotation.h). Several consecutive rotated tables then
  // hold one table of the model. Saved models and checkpoints number tables as the model does.
  bool rotated() const;  // at least one table is
  // The number of tables of the model.
  uint32_t in_model() const { return static_cast<uint32_t>(model_starts_.size()) - 1; }
  const TableSpec& model_spec(TableId model_table) const;
  TableId model_table_of(TableId table) const;

  // The partitions of a table of the model that this node owns, with the model's keys and rows.
  // After a barrier they contain all updates. Rotated partitions may be on their way between two
  // nodes, and are then in no node's result; other rows never change their owner in a generation.
  std::vector<PartitionView> owned_partitions(TableId model_table) const;

  // A copy of a partition, as its owner or a backup has it. Of several copies of a partition, which
  // have the same `id`, the one with the highest version is the newest.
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
    uint64_t owned_bytes = 0;   // rows with their keys and their index
    uint64_t backup_bytes = 0;  // the same for copies of other nodes' partitions
    uint64_t cache_bytes = 0;
  };
  Memory memory() const;
  // How often a row or a rotated partition has relocated to this node in this generation.
  uint64_t relocations(TableId table) const;

  // Where a row is, for tests. A lease is a node's right to change a row of another node without
  // telling the owner. Only the event loop's thread may call it.
  enum class Holding : uint8_t {
    none,
    copy,        // a cached copy
    exclusive,   // this node may change the row without telling others: it holds a lease or a
                 // rotated partition, or owns the row and has not leased it out
    leased_out,  // this node owns the row, and another holds a lease
  };
  Holding holding(TableId table, Key key) const;

  // The tightest staleness bound of all tables: how far a worker may be ahead of the slowest.
  const StalenessRule& gate() const { return gate_; }
  // No other thread or node needs to know when a worker ticks, that is, ends a step.
  bool ticks_alone() const { return ticks_alone_; }
  // No other node needs to know that, because all tables rotate and have no staleness bound.
  bool ticks_unheard() const { return ticks_unheard_; }

  // The event loop publishes the following for the workers.

  // The clock (count of steps) of the slowest worker. This node's rows contain all updates of
  // earlier clocks.
  std::atomic<int32_t> slowest{0};
  // Whether some partitions have copies on other nodes. Only then does Client::secure(), which
  // makes a worker's updates survive the failure of its node, have something to wait for.
  std::atomic<bool> has_backups{false};
  // All changes before the Client::secure() that returned this number are in the backups.
  std::atomic<uint64_t> safe_point{0};

  // The runtime sets this on all nodes when the job is about to end for lack of memory. The
  // partitions of large tables are then no longer copied to further nodes.
  std::atomic<bool> pause_copying{false};

  // Rows that this node has recovered since workers last ran. If a generation ends before they
  // start, the next one must report these too.
  RowsRecovered unreported_recovery;

 private:
  void prepare_generation();
  // The tables of this set that hold a table of the model.
  std::span<const std::unique_ptr<table::NodeTable>> parts_of(TableId model_table) const;
  void check(const Sampling::Source& source) const;

  const TableSetup setup_;
  Place place_;
  Roster roster_;
  bool recovers_;
  const uint64_t identity_;
  std::vector<std::unique_ptr<table::NodeTable>> tables_;
  // By table of the model, the first table that holds it. The last element is size().
  std::vector<uint32_t> model_starts_;
  StalenessRule gate_;
  bool ticks_alone_ = true;
  bool ticks_unheard_ = true;
};

}  // namespace hemiola
