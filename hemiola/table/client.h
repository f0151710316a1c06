// A worker's access to the tables (matrices of parameters) of a parameter server.
//
// The rows of a table are spread over the nodes, and a worker should not wait for the network at
// every access. A Client therefore works on the node's memory, which holds the rows that the node
// owns and cached copies of others. It calls the node's TableStateMachine, which communicates with
// the other nodes, only for rows that are missing or too stale (options/staleness.h), and to pass
// on its updates. A *key* is the id of a row. tick() ends a training step, and a worker's *clock*
// counts its steps.
//
//   client.prefetch(table, keys);       // optional
//   client.pull(table, keys, values);   // or rows(), to work in place
//   client.push(table, keys, updates);
//   client.tick();
//
// Thread safety: a Client belongs to one worker, in one generation (the time between two changes of
// the set of nodes). Calls may block. They throw JobEnded when the generation is over, and Error
// for an invalid key or length.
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
class DistinctKeys;
class TableAccess;
struct ReadTime;
}  // namespace table

// The base class is the part of this interface that the samplers of random keys use.
class Client final : public SampledRows {
 public:
  // `tables` is this node's memory of all tables, and `port` the worker's interface to its node.
  Client(TableSet& tables, WorkerPort& port);
  // Waits for its unfinished calls to the state machine. If the generation has ended, it leaves in
  // the TableSet any updates that it has not yet passed to the state machine.
  ~Client() override;
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  // Counts this worker's steps, from 0 in each generation. tick() advances it by one, and barrier()
  // may advance it to a value that all workers share.
  Clock clock() const { return clock_; }
  TableSet& tables() { return tables_; }

  // Copies the rows, one after the other, to `out`, which may have room for whole rows or only for
  // their first columns. Keys may repeat, but distinct keys are cheaper. A pull may ask the rows'
  // owners to send later changes too, which creates missing rows in a table that stores only the
  // rows that have been used. With ReadKind::lookup it does not ask for that, and so creates no
  // row.
  void pull(TableId table, std::span<const Key> keys, std::span<float> out,
            table::ReadKind kind = table::ReadKind::pull);
  // The same with a separate destination address for each row. REQUIRES: the rows have at least
  // `out.columns` floats.
  void pull_to(TableId table, std::span<const Key> keys, table::RowTargets out);
  // Applies the table's optimizer to the rows. `updates` has a whole row for each key if the table
  // simply adds its updates (it has no optimizer), and otherwise a gradient, which omits the
  // columns that hold the optimizer's state. Keys may repeat, and `step` has the optimizer's
  // current learning rate. This worker sees the result at once. Others see it at the latest when
  // the table's staleness bound requires it, or after the next barrier(). If the call throws, it
  // has changed nothing.
  void push(TableId table, std::span<const Key> keys, std::span<const float> updates,
            OptimizerStep step = {});

  // The same for several tables at once, whose requests to a node then travel in one network
  // message.
  // REQUIRES: no table occurs twice.
  struct Read {
    TableId table;
    std::span<const Key> keys;
    std::span<float> out;
  };
  struct Update {
    TableId table;
    std::span<const Key> keys;
    std::span<const float> updates;
    OptimizerStep step;
  };
  void pull(std::span<const Read> reads, table::ReadKind kind);
  void push(std::span<const Update> pushes);

  // An object that removes repeated keys, for use before a pull. prefetch() and push() use the same
  // object and can reuse its result, which is valid until the next call of either.
  table::DistinctKeys& distinct_keys(TableId table);

  // Pointers to the rows themselves, which are valid until the next tick(), barrier(),
  // request_safe_point(), release_rows() or change of a reservation. With Access::write, whatever
  // is added to a row counts as pushed; the table must have no optimizer. Throws Error if the table
  // has GrowthLimits, which delay the creation of rows or remove unused ones. While you change a
  // row, lock it with a LatchGuard on latches(), the table's row locks.
  void rows(TableId table, std::span<const Key> keys, Access how, std::span<float*> out);
  float* row(TableId table, Key key, Access how = Access::write);
  // Invalidates the pointers from rows() and row() without a tick, so that the cached rows can be
  // evicted.
  void release_rows();
  Latches& latches(TableId table);
  // The table as one array, if it is dense (its keys are 0 to n - 1) and has no optimizer, and if
  // this node has always been the job's only node. Empty for a rotated table (see reserve_next()),
  // and for a strict table (see request_safe_point()) with several workers.
  std::optional<Parameters::Direct> direct(TableId table) const;

  // A hint that this worker will use the rows while its clock is in [first, last). It returns at
  // once. The rows are fetched only shortly before the clock reaches `first`, so the hint may be
  // given far ahead.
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

  // For a *rotated* table, whose partitions (groups of rows) move as a whole to the node that needs
  // them. Workers take turns with each partition (rotation/reservations.h). Releases the partition
  // that the last call has returned, waits until it is this worker's turn at one of the partitions
  // in `wanted`, and returns that one. Each Key here is a partition's number.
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
  // Whether this node is the only one and workers use all rows of the table in place
  // (NodeTable::is_local).
  bool is_local(TableId table) const override;

  // Reseeds the samplers, which draw random keys, for the pass over the data with this number; see
  // table/sampling/sampler_set.h.
  void begin_pass(uint32_t pass) { samplers_.begin_pass(pass); }
  // Announces that this worker will draw n random keys, such as negative samples, from the
  // distribution with the index `sampler` in TableSet::sampling, while its clock is in [first,
  // last). The result is a handle, with which sample() returns the keys. See
  // table/options/sampling.h.
  struct Samples {
    uint32_t ticket = 0;
  };
  Samples prepare_sample(uint32_t sampler, uint32_t n, Clock first, Clock last);
  void sample(Samples samples, std::span<Key> keys);

  // Ends the worker's current step. Returns when it may start the next one.
  void tick();
  // Returns when all workers of the job have called it; reads then see every update from before.
  void barrier();

  // Returns an increasing number that stands for all changes of this worker so far. Once
  // safe_point() has reached it, the changes are in the backups (duplicates of the rows on other
  // nodes) and survive the failure of a node. With `wait`, request_safe_point() blocks until then,
  // and until the node that has this node's backups has confirmed the arrival of all messages that
  // this node sent it before the call. Without backups, request_safe_point() returns 0. In *strict*
  // tables, which make training bitwise reproducible, updates take effect only at the end of the
  // step, so request_safe_point() first calls tick() if there are such updates.
  uint64_t request_safe_point(bool wait);
  uint64_t safe_point() const { return tables_.safe_point.load(std::memory_order_acquire); }

  // Removes the rows of this node that have not been updated for GrowthLimits::expire_after steps
  // (owner/row_expiry.h). `step` is the number of steps since the start of the job, on which the
  // workers have agreed (runtime/expiry_schedule.h).
  // REQUIRES: the table has such a limit. All workers have passed a barrier, and none uses the
  // table before the next barrier, after which the cached copies of the removed rows are too stale
  // to be read.
  void expire(TableId table, uint64_t step);

  // Counters of this worker's accesses, by table.
  const std::vector<TableStats>& stats() const { return stats_; }

 private:
  std::optional<Key> change_reservation(TableId table, std::span<const Key> wanted);
  // Validates the arguments, and returns the object that reads and updates the table's rows.
  table::TableAccess& access(TableId table, std::span<const Key> keys) const;
  // The worker's clock, and a bound: a read must see all updates made at clocks below it.
  table::ReadTime read_time(TableId table) const;
  // Waits for the requests for rows in `fetches_`, and for any further ones that they lead to.
  void finish_pulls();
  // Returns a call that will pass this worker's changes to the state machine and then ask it for
  // `operation`, such as a tick or a barrier.
  table::FlushCall& prepare_flush(table::TableCall::Operation operation);

  TableSet& tables_;
  Clock clock_;
  Clock floor_;  // the clock after the last barrier; reads see all updates from below it
  bool has_strict_updates_ = false;  // the current step has updated a strict table
  std::vector<TableStats> stats_;
  std::unique_ptr<table::CallPoster> calls_;                 // makes the calls to the state machine
  std::vector<std::unique_ptr<table::TableAccess>> access_;  // by table
  std::vector<table::Intent> intents_;      // from intend(), not yet passed to the state machine
  std::vector<table::FetchCall*> fetches_;  // that the current pull waits for
  SamplerSet samplers_;
};

}  // namespace hemiola
