// A worker's access to the tables. It works on the node's memory, and calls the TableStateMachine
// only for rows that are missing or too stale, and to pass on its updates.
//
// Thread safety: a Client belongs to one worker in one generation. Calls may block. They throw
// JobEnded when the generation is over, and Error for an invalid key or length.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "hemiola/core/parameters.h"
#include "hemiola/core/stats.h"
#include "hemiola/core/worker_port.h"
#include "hemiola/kernels/optimizer.h"
#include "hemiola/table/calls.h"
#include "hemiola/table/sampling/sampler_set.h"
#include "hemiola/table/store/row_targets.h"
#include "hemiola/table/table_set.h"

namespace hemiola {

namespace table {
class CallPoster;
class TableAccess;
struct ReadTime;
}  // namespace table

class Client final : public SampledRows {
 public:
  Client(TableSet& tables, WorkerPort& port);
  // Waits for its unfinished calls. If the generation has ended, it leaves its remaining updates in
  // the TableSet.
  ~Client() override;
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  // Starts at 0 in each generation. barrier() may advance it to a value that all workers share.
  Clock clock() const { return clock_; }
  TableSet& tables() { return tables_; }

  // `out` may have room for whole rows or only for their first columns. Keys may repeat.
  void pull(TableId table, std::span<const Key> keys, std::span<float> out,
            table::ReadKind kind = table::ReadKind::pull);
  // `updates` has a whole row for each key or, if the table has an optimizer, a gradient without
  // the columns of its state. Keys may repeat. This worker sees the result at once, and others at
  // the latest when the staleness bound or a barrier requires it. A call that throws changes
  // nothing.
  void push(TableId table, std::span<const Key> keys, std::span<const float> updates,
            OptimizerStep step = {});

  // The same for several tables, whose requests then share frames. REQUIRES: no table occurs twice.
  struct Read {
    TableId table;
    table::KeyBatch* batch;  // from batch_of()
    table::RowTargets out;   // for batch->keys
  };
  struct Update {
    TableId table;
    std::span<const Key> keys;
    std::span<const float> updates;
    OptimizerStep step;
  };
  void pull(std::span<const Read> reads, table::ReadKind kind);
  void push(std::span<const Update> pushes);

  // The result is valid until the next call with keys of this table.
  table::KeyBatch& batch_of(TableId table, std::span<const Key> keys);

  // The pointers are valid until the next tick(), barrier(), request_safe_point(), release_rows()
  // or change of a reservation. With Access::write, whatever is added to a row counts as pushed;
  // the table must have no optimizer. Hold a LatchGuard on latches() while you change a row. Throws
  // Error if the table has GrowthLimits.
  void rows(TableId table, std::span<const Key> keys, Access how, std::span<float*> out);
  float* row(TableId table, Key key, Access how = Access::write);
  // Invalidates the pointers without a tick, so that the copies can be evicted.
  void release_rows();
  Latches& latches(TableId table);
  // The table as one array, if it is dense, has no optimizer and is local (NodeTable::is_local),
  // and this node has always been the job's only one.
  std::optional<Parameters::Direct> direct(TableId table) const;

  // A hint that this worker will use the rows while its clock is in [first, last). It returns at
  // once, and may be given far ahead.
  void intend(TableId table, std::span<const Key> keys, Clock first, Clock last) override;
  // The same for several tables at once.
  struct Use {
    TableId table;
    std::span<const Key> keys;
  };
  void intend(std::span<const Use> uses, Clock first, Clock last);
  // The same for the current step only.
  void prefetch(TableId table, std::span<const Key> keys) {
    intend(table, keys, clock_, clock_ + 1);
  }

  // Releases the rotated partition that the last call has returned, and waits for this worker's
  // turn at one of `wanted` (rotation/reservations.h).
  // REQUIRES: `wanted` is not empty, and later calls list each of its partitions again until a call
  // has returned that partition. Between these calls the worker must not wait for other workers.
  Key reserve_next(TableId table, std::span<const Key> wanted);
  // Releases the partition that reserve_next() has returned, if any, without taking another.
  void release_reservation(TableId table);

  // Whether the row can be accessed without waiting for another node. If every node replicates the
  // whole table and it fits into the cache, even rows that were not fetched yet count as available.
  bool is_available(TableId table, Key key) const;
  void is_available(TableId table, std::span<const Key> keys,
                    std::span<uint8_t> out) const override;
  bool is_local(TableId table) const override;

  // Reseeds the samplers.
  void begin_pass(uint32_t pass) { samplers_.begin_pass(pass); }
  // prepare_sample() announces n draws from TableSet::sampling during the clocks [first, last), and
  // sample() returns their keys.
  struct Samples {
    uint32_t ticket = 0;
  };
  Samples prepare_sample(uint32_t sampler, uint32_t n, Clock first, Clock last);
  void sample(Samples samples, std::span<Key> keys);

  // Ends the worker's current step. Returns when it may start the next one.
  void tick();
  // Returns when all workers of the job have called it; reads then see every update from before.
  void barrier();

  // Returns an increasing number for this worker's changes so far, or 0 without backups. Once
  // safe_point() has reached it, they survive the failure of a node. With `wait` it blocks until
  // then, and until the backup node has confirmed all messages that this node sent it before the
  // call. It first calls tick() if this step has updated a strict table.
  uint64_t request_safe_point(bool wait);
  uint64_t safe_point() const { return tables_.safe_point.load(std::memory_order_acquire); }

  // Removes this node's expired rows. `step` is the job's agreed step count.
  // REQUIRES: the table has GrowthLimits::expire_after. All workers have passed a barrier, and none
  // uses the table before the next one, after which the copies of the removed rows are too stale to
  // be read.
  void expire(TableId table, uint64_t step);

  // By table.
  const std::vector<TableStats>& stats() const { return stats_; }

 private:
  std::optional<Key> change_reservation(TableId table, std::span<const Key> wanted);
  // Also validates the arguments.
  table::TableAccess& access(TableId table, std::span<const Key> keys) const;
  table::ReadTime read_time(TableId table) const;
  table::FlushCall& prepare_flush(table::TableCall::Operation operation);

  TableSet& tables_;
  Clock clock_;
  Clock floor_;  // the clock after the last barrier; reads see all updates from below it
  bool has_strict_updates_ = false;  // the current step has updated a strict table
  std::vector<TableStats> stats_;
  std::unique_ptr<table::CallPoster> calls_;
  std::vector<std::unique_ptr<table::TableAccess>> access_;  // by table
  std::vector<table::Intent> intents_;      // from intend(), not yet passed to the state machine
  std::vector<table::FetchCall*> fetches_;  // that the current pull waits for
  std::vector<uint32_t> positions_;         // scratch space
  std::vector<RowPair> repetitions_;        // likewise
  SamplerSet samplers_;
};

}  // namespace hemiola
