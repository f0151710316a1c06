// Everything that one node has of one table. The workers share it with the event loop, and it
// survives membership changes. An ordinary table has `store`, `caches` and `log`, and a rotated
// table has `rotated`.
#pragma once

#include <array>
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
  // `cache_rows` is the initial capacity of each cache (cache/cache_budget.h).
  NodeTable(TableId table_id, const TableOptions& table_options, size_t cache_rows);

  // Bases are needed if copies can have unsent changes. Without them, each update is sent at once.
  static bool copies_have_bases(const TableOptions& options) {
    return RowFormat(options).adds() || options.placement.moves();
  }
  // The workers of a strict table must not see each other's updates before the step ends, so each
  // has its own cache.
  static uint32_t cache_count(const TableOptions& options, const Place& place) {
    return options.staleness.strict ? place.workers_per_node : 1;
  }
  size_t cache_of(WorkerId worker) const { return worker.value % caches.size(); }

  // In a strict table even owned rows are used through the cache, because their updates must wait
  // for the end of the step on all workers.
  bool uses_own_rows_in_place() const { return is_local || !options.staleness.strict; }

  NodeId owner_of(Key key) const { return owners[store->partitioning().partition_of(key)]; }

  // The most keys in one pull or push.
  size_t keys_per_section() const;

  // Applies the i-th of `updates`, which are not compressed, to rows[i] if that exists. Any thread
  // may call it.
  void apply(UpdateKind kind, OptimizerStep step, std::span<const OwnedRow> rows,
             const float* updates);
  // Rows that nobody changes through pointers need no latch each. Their partitions share a few
  // locks, by which KeyBatcher sorts the keys.
  static constexpr uint32_t kMaxLocks = 16;
  uint32_t lock_of(uint32_t partition) const { return partition * lock_count >> kPartitionBits; }

  // A writer holds both of these. At most one of them locks anything.
  [[nodiscard]] std::unique_lock<std::mutex> lock_partition(uint32_t partition) {
    if (format.adds() || !latches->needed()) return {};
    return std::unique_lock(locks[lock_of(partition)]);
  }
  Latches& row_latches() { return format.adds() ? *latches : no_latches; }

  const TableId id;
  const TableOptions& options;
  const RowFormat format;
  const size_t cache_capacity;
  const CachePolicy policy;

  std::optional<RowStore> store;
  PushLog log;
  std::optional<RotatedPartitions> rotated;

  // The following are set for each generation, before workers start.
  // By partition: the node that should own it when the load is balanced (recovery/layout.h).
  std::vector<NodeId> homes;
  std::vector<NodeId> owners;  // by partition: its current owner; not for rotated tables
  std::vector<std::unique_ptr<RowCache>> caches;
  std::unique_ptr<Latches> latches;
  Latches no_latches{false};
  uint32_t lock_count = 1;
  std::array<std::mutex, kMaxLocks> locks;
  // Whether workers bypass the event loop, because this node is the only one and has all rows. It
  // is false for a rotated table, and for a strict table with several workers.
  bool is_local = false;
  // How often in this generation a row was leased, or a rotated partition moved, to this node.
  std::atomic<uint64_t> relocations{0};

  // Keeps the changes that workers could not pass to the event loop before the generation ended,
  // for RowService::end_generation().
  void leave_unreported(std::span<const OwnedRow> owned,
                        std::span<const std::shared_ptr<RemoteUpdates>> remote = {});
  struct Unreported {
    std::mutex mutex;
    std::vector<OwnedRow> owned;
    std::vector<std::shared_ptr<RemoteUpdates>> remote;
  } unreported;
};

// Overwrites the initial values of `partition`, and returns how many of its rows `source` had.
// `model_table` can differ from NodeTable::id, because a table of the model may be split into
// several.
uint64_t load_partition(Partition& partition, uint32_t number, const TableSpec& spec,
                        TableId model_table, RowSource& source);
PartitionBuffer initial_buffer(const TableOptions& options, uint32_t partition);

}  // namespace hemiola::table
