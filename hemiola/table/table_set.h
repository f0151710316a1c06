// One node's part of all tables: the memory that its workers' Clients share with its event loop.
// Once training has begun it survives membership changes, whereas each generation has a new
// TableStateMachine.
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
  Sampling sampling = {};
  uint32_t copies = 1;  // on how many nodes each row is stored, 1 or 2
  // The memory for copies of other nodes' rows, in all tables together. The rows that the current
  // steps of the node's workers are using may exceed it.
  size_t cache_bytes = size_t{256} << 20;
  // Larger frames are sent in chunks. Lists of rows are cut so that they stay below the default.
  size_t max_message_bytes = size_t{4} << 20;
};

class TableSet {
 public:
  enum class Start : uint8_t {
    with_job,   // all nodes begin now, and all rows have their initial values
    as_joiner,  // the job has begun without this node, which gets its rows from the others
  };

  // Throws Error for invalid options.
  TableSet(TableSetup setup, const Place& place, Roster roster = {}, Start start = Start::with_job);
  ~TableSet();

  // Replaces the initial values of this node's rows and backups. All nodes must call it, with open
  // sources of equal content, before their first TableStateMachine starts.
  void load(RowSource& source);
  // REQUIRES: TableStateMachine::end_generation() was called for the last generation.
  void begin_generation(const Place& place, Roster roster);

  const Place& place() const { return place_; }
  const Roster& roster() const { return roster_; }
  NodeId backup_node() const { return table::backup_node_of(place_.self, place_, roster_); }
  // Whether the generation begins with a Recovery.
  bool recovers() const { return recovers_; }
  // Distinguishes this process from all others that the job has had.
  uint64_t identity() const { return identity_; }
  static uint64_t identity_of_initial_node(NodeId rank);  // of a node that began with the job
  uint32_t copies() const { return std::min(setup_.copies, place_.nodes); }
  size_t max_message_bytes() const { return setup_.max_message_bytes; }
  const Sampling& sampling() const { return setup_.sampling; }

  uint32_t size() const { return static_cast<uint32_t>(tables_.size()); }
  const TableOptions& options(TableId table) const { return setup_.tables[table.value]; }
  table::NodeTable& operator[](TableId table) const { return *tables_[table.value]; }
  TableId find(std::string_view name) const;  // throws Error if there is no such table

  // One table of the model may be split by ranges of rows into several consecutive rotated tables.
  // Saved models and checkpoints number tables as the model does.
  bool rotated() const;
  uint32_t model_table_count() const { return static_cast<uint32_t>(model_starts_.size()) - 1; }
  const TableSpec& model_spec(TableId model_table) const;
  TableId model_table_of(TableId table) const;

  // The keys are those of the model's table. After a barrier the rows contain all updates. A
  // rotated partition that is on its way between two nodes is in no node's result.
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
  // See NodeTable::relocations.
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

  const StalenessRule& tightest_staleness() const { return tightest_staleness_; }
  // True if nobody else needs to know of a worker's ticks: the job has one node, no rotated table,
  // and either one worker or no staleness bound.
  bool ticks_are_local() const { return ticks_are_local_; }
  // True if all tables are rotated and have no staleness bound.
  bool ticks_send_no_messages() const { return ticks_send_no_messages_; }

  // The tables that bypass the cache pool their shares of it, for the StepRows of all workers.
  struct StepMemory {
    size_t budget = 0;
    std::atomic<size_t> used{0};
  } step_bytes;

  // The event loop publishes the following for the workers.

  // The clock of the slowest worker. This node's rows contain all updates of earlier clocks.
  std::atomic<int32_t> slowest{0};
  // Whether any partitions have backups, or are being copied to their future owners. Only then does
  // Client::request_safe_point() have to wait.
  std::atomic<bool> has_backups{false};
  // The last safe result of Client::request_safe_point().
  std::atomic<uint64_t> safe_point{0};

  // Set on all nodes when the job is about to end for lack of memory. It pauses the background
  // copying of large tables, which would take more. It does not affect rotated tables.
  std::atomic<bool> pause_copying{false};

  // The rows restored since workers last ran, to be reported to the leader. If a generation ends
  // before the workers start, the next one must report them too.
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
  StalenessRule tightest_staleness_;
  bool ticks_are_local_ = true;
  bool ticks_send_no_messages_ = true;
};

}  // namespace hemiola
