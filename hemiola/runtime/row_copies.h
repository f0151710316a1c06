// Implements Table::pull(), push() and edit(), and Run::replica(), for one worker. These form the
// *copying level* of the API, because they copy values between the memory of the *program* (the
// user's training code) and the rows of the engine's parameter tables.
//
// Where nodes may come or go, the program never gets a pointer into the engine, so rows may move
// while it computes. A push first waits for all that it needs, and then changes the rows without
// waiting. So a change of the membership (the set of nodes) finds it either done or not begun.
//
// After a failure, a block (a part of the training data) may be processed again. An *exact* table
// (TableShape::exact) still applies each push once. Each of its rows ends with a *stamp* for each
// worker: the last block in which that worker pushed to the row, and how many rows that block had
// pushed by then. Value and stamp travel together, so whoever repeats a block sees in each row
// which of its pushes are already there.
//
// Under the schemes that cannot borrow its memory (program_replicas.h), a replica, which is an
// array of parameters in the program, is trained in a table. It is exchanged in two stages: the
// program's changes are *taken* into the engine's rows, and the engine's values are later *shown*,
// that is, written into the program's memory.
//
// A *generation* is the time between two changes of the membership (generation.h).
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "hemiola/runtime/declarations.h"
#include "hemiola/runtime/generation.h"
#include "hemiola/runtime/worker_slot.h"
#include "hemiola/table.h"
#include "hemiola/table/client.h"
#include "hemiola/table/store/distinct_keys.h"

namespace hemiola::runtime {

// Thread safety: belongs to the thread that runs one worker's program. Only end_generation() is
// called by the engine's thread for that worker (worker_slot.h).
class RowCopies {
 public:
  // A replacement process catches up by running the program from the top, and may then read newer
  // values than the original did. `withdraw` is called in that case. It takes the process out of
  // the job, and must throw.
  RowCopies(const EngineConfig& config, uint32_t worker, Declarations& declared, WorkerSlot& slot,
            ProgramPosition& position, WorkerSlot::Attempt withdraw)
      : config_(config),
        worker_(worker),
        declared_(declared),
        slot_(slot),
        position_(position),
        withdraw_(std::move(withdraw)) {}

  // One table's part in a call. Only a push has `updates`.
  struct Part {
    TableId table;
    std::span<const Key> keys;
    std::span<const float> updates = {};
  };

  // The calls of Run, Table and KeySampler.
  void add_replica(TableId table, std::span<float> values);
  std::vector<Pulled> pull(std::span<const Part> parts, table::ReadKind kind);
  void pull_into(TableId table, std::span<const Key> keys, std::span<float> rows);
  Edited edit(TableId table, const Keys& keys);
  void push(std::span<const Part> parts);
  void set_learning_rate(TableId table, double rate);
  void prefetch(std::span<const Part> parts, uint32_t steps);
  std::vector<float> values(TableId table);
  std::vector<int64_t> draw(uint32_t sampler, uint32_t count);

  // The keys of Run::owned_keys() for this worker, and their number. REQUIRES: no worker trains.
  std::vector<int64_t> owned_keys(WorkerGeneration& generation, TableId table) const;
  uint64_t count_owned_keys(WorkerGeneration& generation, TableId table) const;

  // What changes in a table's optimizer during training. It is part of the program's state.
  struct OptimizerProgress {
    uint64_t pushes = 0;        // of this worker
    double learning_rate = -1;  // negative: the one that the table was declared with
  };
  // The reference stays valid.
  OptimizerProgress& progress_of(TableId table);
  // Adam's step size depends on the count of pushes, and a checkpoint holds the count of only one
  // worker. At each collective operation (a call that all workers make together), all workers
  // therefore adopt the mean count of those that have pushed since the last one. The caller sums
  // adam_counts() over all workers and passes the sums to share_adam_counts().
  std::vector<double> adam_counts();
  void share_adam_counts(std::span<const double> sums);

  // These add what the program has changed to the engine's rows; a second call adds nothing.
  // push_edits() covers edited rows, and the others cover replicas too. take_changes_for_step()
  // need not copy the replicas if the job has only one worker.
  void push_edits(WorkerGeneration& generation);
  void take_changes(WorkerGeneration& generation);
  void take_changes_for_step(WorkerGeneration& generation);
  // Writes the engine's values into the replicas whose changes were taken.
  void show_replicas(WorkerGeneration& generation);
  // Does so without taking the program's changes, because the job's values include them.
  void discard_replica_changes(WorkerGeneration& generation);
  // The engine's rows are about to be replaced: remembers what the replicas were last given.
  void end_generation();

  // The block that the following pushes belong to, numbered through the whole job.
  void begin_block(uint64_t number) { block_ = number, pushed_in_block_ = 0; }
  void end_block() { block_.reset(); }

 private:
  // The rows of one pull() or edit().
  struct Copies {
    std::vector<Key> keys;         // of edited rows, each once
    std::vector<uint32_t> places;  // for each key of the call: its index among the distinct keys
    std::vector<float> memory;
    std::span<float> values;
    float* base = nullptr;  // for edited rows that are still to be pushed: their values before
  };
  struct Replica {
    TableId table;
    std::span<float> values;
    std::vector<Key> keys = {};
    // The values that were last shown, from which the program's changes are computed. Under schemes
    // that average the workers' models, a worker has its own rows in the engine, which change only
    // in its own calls. While `shown` points to those rows, they are used in place of `base`, which
    // saves a copy.
    std::vector<float> base = {};
    Parameters* shown = nullptr;
    bool taken = false;  // its changes are in the engine, and it was not shown since
    bool ever_shown = false;
  };

  bool is_alone() const { return config_.max_nodes() * config_.cluster.workers == 1; }
  Parameters& for_reading(WorkerGeneration& generation) const;
  void require_trustworthy_reads(WorkerGeneration& generation) const;
  // Fills rows_ and latched_.
  void locate(Parameters& from, TableId table, std::span<const Key> keys, Access access);
  void locate_in_partitions(Parameters& from, TableId table, std::span<const Key> keys,
                            Access access);
  Client* client_of(WorkerGeneration& generation) const;
  std::vector<PartitionView> own_partitions(WorkerGeneration& generation, TableId table) const;
  // Throws Error if a table occurs twice, or has no row with one of the keys.
  void check_parts(std::span<const Part> parts) const;
  void check_push(const Part& part) const;
  OptimizerStep next_step(TableId table);
  void check_edit(TableId table) const;
  // Gives `copies` room for the rows of the distinct keys, and returns these keys.
  std::span<const Key> make_room(WorkerGeneration& generation, TableId table,
                                 std::span<const Key> keys, bool with_base, Copies& copies);
  template <class Float>
  RowsOf<Float> view_of(TableId table, std::shared_ptr<Copies> copies) const;
  std::shared_ptr<Copies> free_copies(WorkerGeneration& generation, TableId table);
  void push_edit(WorkerGeneration& generation, TableId table,
                 const std::shared_ptr<Copies>& copies);
  void read(Parameters& from, TableId table, std::span<const Key> keys, std::span<float> into);
  void read_for_program(WorkerGeneration& generation, TableId table, std::span<const Key> keys,
                        std::span<float> into);
  // Adds `values` times `factor`. With `base` it adds the difference, and sets base to `values`.
  void add(WorkerGeneration& generation, TableId table, std::span<const Key> keys,
           std::span<const float> values, float* base, float factor = 1);
  void take_replica(WorkerGeneration& generation, Replica& replica);
  std::vector<TableId> tables_with_adam() const;
  // Records the current push in a row's stamps. Returns false if the row contains it already.
  bool stamp(std::span<float> stamps);

  const EngineConfig& config_;
  const uint32_t worker_;
  Declarations& declared_;
  WorkerSlot& slot_;
  ProgramPosition& position_;
  const WorkerSlot::Attempt withdraw_;

  // By table. Those that the program has released are reused.
  std::vector<std::vector<std::shared_ptr<Copies>>> copies_;
  std::vector<Replica> replicas_;
  std::deque<OptimizerProgress> progress_;  // by table
  std::set<uint32_t> pushed_with_adam_;     // tables, since share_adam_counts()
  std::optional<uint64_t> block_;
  uint32_t pushed_in_block_ = 0;  // rows of exact tables

  // Scratch space.
  table::DistinctKeys distinct_;
  std::vector<Client::Read> reads_;
  std::vector<Client::Update> pushes_;
  std::vector<OptimizerStep> steps_;  // by part of a push
  std::vector<float> delta_;
  std::vector<float*> rows_;
  // For partitioned rows: the start of each row's partition, which is the address to lock.
  std::vector<float*> latched_;
};

}  // namespace hemiola::runtime
