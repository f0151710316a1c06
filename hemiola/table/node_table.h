// Everything that one node has of one table, which is a matrix of parameters whose rows are divided
// into *partitions* and spread over the nodes. A row is addressed by its *key* and is *owned* by
// one node. The node's workers share this object with its event loop, which handles the messages
// between nodes. It outlives changes of the set of nodes, each of which begins a new *generation*.
//
// There are two kinds of table:
// - An ordinary table has a `store` of the rows that this node owns or keeps backups of, and
//   `caches` of other nodes' rows. Its `log` keeps the updates that were sent to other owners and
//   must be sent again if one of them fails.
// - In a `rotated` table, partitions move as a whole to the node that needs them next
//   (rotation/rotation.h).
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "hemiola/core/memory/latches.h"
#include "hemiola/table/cache/cache_policy.h"
#include "hemiola/table/cache/push_log.h"
#include "hemiola/table/cache/row_cache.h"
#include "hemiola/table/calls.h"
#include "hemiola/table/recovery/row_source.h"
#include "hemiola/table/rotation/rotated_partitions.h"
#include "hemiola/table/store/row_store.h"

namespace hemiola::table {

struct NodeTable {
  // `cache_rows` is the capacity of each cache of this table, in rows.
  NodeTable(TableId table_id, const TableOptions& table_options, size_t cache_rows);

  // Whether each cached copy of a row also stores its *base*, which is its value before this node's
  // changes. The base is needed if workers change the copies themselves, which they do when updates
  // are simply added to rows (adds()), or when an owner may *lease* a row to another node
  // (moves()), which then changes its copy as if the row were its own. A lease does not change the
  // owner. Without bases, each update is sent to the row's owner at once.
  static bool copies_have_bases(const TableOptions& options) {
    return RowFormat(options).adds() || options.placement.moves();
  }
  // The workers of a node share one cache, except in a strict (bitwise reproducible) table. There
  // they must not see each other's updates before the step ends, so each has its own, which also
  // holds copies of the node's own rows.
  static uint32_t cache_count(const TableOptions& options, const Place& place) {
    return options.staleness.strict ? place.workers_per_node : 1;
  }
  size_t cache_of(WorkerId worker) const { return worker.value % caches.size(); }

  // Whether workers access the rows that this node owns directly in `store`. In a strict table that
  // is not `is_local`, even these rows are used through the cache, because their updates must wait
  // for the end of the step on all workers.
  bool uses_own_rows_in_place() const { return is_local || !options.staleness.strict; }

  NodeId owner_of(Key key) const { return owners[store->partitioning().partition_of(key)]; }

  const TableId id;
  const TableOptions& options;
  const RowFormat format;  // the layout of a row, and how updates are applied to it
  const size_t cache_capacity;
  const CachePolicy policy;  // which rows are cached, and how their copies are kept fresh

  std::optional<RowStore> store;
  PushLog log;
  std::optional<RotatedPartitions> rotated;

  // The following are set for each generation, before workers start.
  // By partition: the node that should own it when the load is balanced (recovery/layout.h).
  std::vector<NodeId> homes;
  std::vector<NodeId> owners;  // by partition: its current owner; not for rotated tables
  std::vector<std::unique_ptr<RowCache>> caches;
  std::unique_ptr<Latches> latches;  // spin locks for the rows
  // Whether workers bypass the event loop, because this node is the only one and has all rows. It
  // is false for a rotated table, and for a strict table with several workers.
  bool is_local = false;
  // How often in this generation a row was leased, or a rotated partition moved, to this node.
  std::atomic<uint64_t> relocations{0};

  // Keeps the changes that workers could not pass to the event loop before the generation ended.
  // The event loop handles them in RowService::end_generation(). `owned` lists the changed rows
  // that this node owns, and `remote` has the updates of other nodes' rows.
  void leave_unreported(std::span<const OwnedRow> owned, RemoteUpdates remote);
  struct Unreported {
    std::mutex mutex;
    std::vector<OwnedRow> owned;
    std::vector<RemoteUpdates> remote;
  } unreported;
};

// Overwrites the initial values of `partition`, whose index is `number`, with rows from `source`,
// such as a checkpoint. `model_table` is the table's id in the source, which can differ from
// NodeTable::id because one table of the model may be split into several NodeTables. Returns how
// many of the partition's rows the source had.
uint64_t load_partition(Partition& partition, uint32_t number, const TableSpec& spec,
                        TableId model_table, RowSource& source);
// A rotated partition with its initial values.
PartitionBuffer initial_buffer(const TableOptions& options, uint32_t partition);

}  // namespace hemiola::table
