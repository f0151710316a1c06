// Everything that one node has of one table, which is a matrix of parameters whose rows are divided
// into *partitions* and spread over the nodes. Workers and the event loop share it. It outlives
// changes of the set of nodes, each of which begins a new *generation*. A table either has a
// `store` of the rows that this node owns, with caches of other nodes' rows and a log of sent
// updates, or it is `rotated`: its partitions move as a whole between the nodes
// (rotation/rotation.h).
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
  // `cache_rows` is the capacity of each of its caches.
  NodeTable(TableId table_id, const TableOptions& table_options, size_t cache_rows);

  // A cached copy needs a base, its value before the local changes, unless copies change only
  // through explicit pushes of updates, which are sent at once.
  static bool copies_have_bases(const TableOptions& options) {
    return RowFormat(options).adds() || options.placement.moves();
  }
  // The workers of a node share one cache, except in a strict (bitwise reproducible) table. There
  // they must not see each other's updates early, so each has its own, which also holds copies of
  // the node's own rows.
  static uint32_t cache_count(const TableOptions& options, const Place& place) {
    return options.staleness.strict ? place.workers_per_node : 1;
  }
  size_t cache_of(WorkerId worker) const { return worker.value % caches.size(); }

  // In a strict table even this node's rows are used through the cache, because their updates must
  // wait for the end of the step on all workers.
  bool uses_own_rows_in_place() const { return is_local || !options.staleness.strict; }

  NodeId owner_of(Key key) const { return owners[store->partitioning().partition_of(key)]; }

  const TableId id;
  const TableOptions& options;
  const RowFormat format;
  const size_t cache_capacity;
  const CachePolicy policy;

  std::optional<RowStore> store;
  PushLog log;
  std::optional<RotatedPartitions> rotated;

  // The following are set for each generation, before workers start.
  std::vector<NodeId> homes;   // by partition: its preferred owner (recovery/layout.h)
  std::vector<NodeId> owners;  // by partition; not for rotated tables
  std::vector<std::unique_ptr<RowCache>> caches;
  std::unique_ptr<Latches> latches;  // spin locks for the rows
  bool is_local = false;  // all rows are permanently here, so workers bypass the event loop
  // How often a row or a rotated partition has moved to this node in this generation.
  std::atomic<uint64_t> relocations{0};

  // Keeps the changes that workers could not pass to the event loop before the generation ended.
  void leave_unreported(std::span<const OwnedRow> owned, RemoteUpdates remote);
  struct Unreported {
    std::mutex mutex;
    std::vector<OwnedRow> owned;
    std::vector<RemoteUpdates> remote;
  } unreported;
};

// Overwrites the initial values of a partition with the rows of table `model_table` in `source`,
// such as a checkpoint. Returns how many of its rows the source had.
uint64_t load_partition(Partition& partition, uint32_t number, const TableSpec& spec,
                        TableId model_table, RowSource& source);
// A rotated partition with its initial values.
PartitionBuffer initial_buffer(const TableOptions& options, uint32_t partition);

}  // namespace hemiola::table
