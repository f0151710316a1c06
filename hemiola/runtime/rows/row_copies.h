// Implements Table::pull(), push() and edit(), and Run::replica(), for one worker. Table and Run
// belong to Hemiola's public API. The calls copy values between the memory of the *program* (the
// user's training code) and the *engine* (Hemiola's runtime). The engine keeps parameters in
// *tables*, matrices whose rows are addressed by *keys*. pull() reads rows, push() sends updates,
// and edit() returns rows that the program changes in place and whose changes are pushed later.
//
// In a job whose nodes may join or leave, these calls never return a pointer into the engine, so
// rows may move while the program computes. A push first does all that may block, such as fetching
// rows from other nodes, and only then changes the rows. When the membership (the set of nodes)
// changes, a push to a table is therefore either done or not begun.
//
// After a failure, a block (a part of the training data) may be processed again. An *exact* table
// (TableShape::exact) still applies each push once. Each of its rows ends with a *stamp* for each
// worker: the last block in which that worker pushed to the row, and how many rows of exact tables
// that block had pushed to by then. A row's stamps are always sent with its values, so a worker
// that repeats a block sees in each row which of the block's pushes are already there.
//
// A *replica* is an array of parameters that the program owns and registers with Run::replica().
// Some *schemes* (methods of synchronising the workers) average that array directly
// (program_replicas.h). The others mirror it in a table, and RowCopies then synchronises the two in
// two stages: the program's changes are pushed to the engine's rows, and the replica is later
// *refreshed*, that is, overwritten with the engine's values.
//
// A *generation* is the time between two changes of the membership, and a WorkerGeneration is the
// worker's connection to the job during that time (generation.h).
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "hemiola/runtime/rows/stamps.h"
#include "hemiola/runtime/worker/declarations.h"
#include "hemiola/runtime/worker/generation.h"
#include "hemiola/runtime/worker/worker_slot.h"
#include "hemiola/table.h"
#include "hemiola/table/client.h"
#include "hemiola/table/store/distinct_keys.h"

namespace hemiola::runtime {

// Thread safety: belongs to the thread that runs one worker's program. Only end_generation() is
// called by the engine's thread for that worker (worker_slot.h).
class RowCopies {
 public:
  // `declared` has the program's tables, `slot` holds the current WorkerGeneration, and
  // `position` says how far the program has come. A process that replaces a failed one catches up
  // by running the program from its beginning, and may then read newer values than the other
  // workers did at the same point. In that case the function `withdraw` is called with the current
  // WorkerGeneration. It makes the process leave the job, and must throw.
  RowCopies(const EngineConfig& config, uint32_t worker, Declarations& declared, WorkerSlot& slot,
            ProgramPosition& position, WorkerSlot::Attempt withdraw)
      : config_(config),
        worker_(worker),
        declared_(declared),
        slot_(slot),
        position_(position),
        withdraw_(std::move(withdraw)) {}

  // A pull or push may cover several tables, and has one Part for each. Only a push has `updates`.
  struct Part {
    TableId table;
    std::span<const Key> keys;
    std::span<const float> updates = {};
  };

  // These implement the public methods of Run, Table and KeySampler (which draws random keys).
  // `kind` says whether a pull may create missing rows and subscribe to later changes of the rows
  // that it fetches. prefetch() announces rows that will be used `steps` steps from now, values()
  // copies a whole table, and draw() returns `count` random keys from the KeySampler whose index is
  // `sampler`. Pulled and Edited are views of the rows, read-only and writable respectively.
  void add_replica(TableId table, std::span<float> values, size_t statistics);
  std::vector<Pulled> pull(std::span<const Part> parts, table::ReadKind kind);
  void pull_into(TableId table, std::span<const Key> keys, std::span<float> rows);
  Edited edit(TableId table, const Keys& keys);
  void push(std::span<const Part> parts);
  void set_learning_rate(TableId table, double rate);
  void prefetch(std::span<const Part> parts, uint32_t steps);
  std::vector<float> values(TableId table);
  std::vector<int64_t> draw(uint32_t sampler, uint32_t count);

  // Run::owned_keys() divides a table's keys among the workers. These return this worker's keys,
  // and their number. REQUIRES: all workers are in that call, so none changes a table.
  std::vector<int64_t> owned_keys(WorkerGeneration& generation, TableId table) const;
  uint64_t count_owned_keys(WorkerGeneration& generation, TableId table) const;

  // The state of a table's optimizer that is not stored in the rows. It is saved and restored
  // together with the program's own variables.
  struct OptimizerProgress {
    uint64_t pushes = 0;        // this worker's count of pushes to the table
    double learning_rate = -1;  // negative: the one that the table was declared with
  };
  // The reference stays valid as long as this object.
  OptimizerProgress& progress_of(TableId table);
  // Adam's step size depends on the count of pushes, and a checkpoint holds the count of only one
  // worker. At each collective operation (a call that all workers make together), all workers
  // therefore adopt the mean count of those that have pushed since the last one. The caller sums
  // adam_counts() over all workers and passes the sums to share_adam_counts().
  std::vector<double> adam_counts();
  void share_adam_counts(std::span<const double> sums);

  // These add what the program has changed to the engine's rows; a second call adds nothing.
  // push_edits() covers edited rows, and the other two cover replicas too. However,
  // push_changes_for_step(), which is for the end of a training step, skips the replicas if the job
  // has a single worker, and leaves out their statistics (see Replica).
  void push_edits(WorkerGeneration& generation);
  void push_changes(WorkerGeneration& generation);
  void push_changes_for_step(WorkerGeneration& generation);
  // Whether a worker's changes to a replica can reach the others as soon as they are pushed, and
  // not only when the scheme averages.
  bool shares_replicas_through_tables() const {
    return !replicas_.empty() && !is_alone() && !config_.sync.averages();
  }
  // Does what push_changes() does, as part of a collective operation, so all workers must call it.
  // Replicas that are shared through tables then have the mean of the workers' values there, once
  // all workers have passed a barrier.
  //
  // If the membership changes meanwhile, the tables have only some workers' shares of that mean.
  // The workers therefore do not push their changes as such, but the difference between their
  // values and what the tables have now. A repeated call then completes the mean over the workers
  // that remain, and a change that all of them have made counts exactly once. It also undoes the
  // steps that a new worker has taken in between.
  void push_changes_together(WorkerGeneration& generation);
  // Call this if the workers may go on training instead of repeating an aborted
  // push_changes_together(), as they do in a loop over blocks. A later call must not return the
  // tables to the values of that one. Changes to trained values since the last step() then stay
  // incomplete.
  void abandon_average() { average_stage_ = AverageStage::none; }
  // Called in the program's first call to the engine. It gives the replicas the values of the
  // checkpoint or of the running job.
  void start(WorkerGeneration& generation);
  // Writes the engine's values into the replicas whose changes were pushed.
  void refresh_replicas(WorkerGeneration& generation);
  // Overwrites all replicas with the engine's values without pushing the program's changes first.
  // It is for when the engine's values already include those changes.
  void discard_replica_changes(WorkerGeneration& generation);
  // Called before a change of the membership replaces the engine's rows. For each replica that has
  // Replica::refreshed_from, it copies those rows to Replica::base.
  void end_generation();

  // The block that the following pushes belong to. Block numbers do not restart in each epoch.
  void begin_block(uint64_t number) { block_ = number, pushed_in_block_ = 0; }
  void end_block() { block_.reset(); }
  // collect_stamps() for this worker's share of its node's rows. Nobody may push meanwhile.
  std::set<StampedBlock> own_stamps(WorkerGeneration& generation, uint64_t first_block,
                                    const std::vector<bool>& wanted) const;
  uint32_t worker() const { return worker_; }

 private:
  // The rows of one pull() or edit().
  struct Copies {
    std::vector<Key> keys;         // of edited rows, each once
    std::vector<uint32_t> places;  // for each key of the call: its index among the distinct keys
    std::vector<float> memory;     // the storage for `values` and `base`
    std::span<float> values;       // one row for each distinct key
    float* base = nullptr;         // the values before the edit, if it is still to be pushed
  };
  struct Replica {
    TableId table;
    std::span<float> values;
    // This many values at the end are statistics, such as the running variance of batch
    // normalisation. Adding changes that were computed from stale values could make a variance
    // negative. Statistics are therefore pushed only in collective operations, which compute the
    // mean of the workers' values. Each worker counts in proportion to its steps, so that one that
    // has just joined does not bring outdated values back.
    size_t statistics = 0;
    std::vector<Key> keys = {};  // of all rows of `table`
    // A copy of the values of the last refresh, from which the program's changes are computed. It
    // is not kept up to date while `refreshed_from` is set.
    std::vector<float> base = {};
    // Under schemes that average the workers' models, a worker has its own rows in the engine,
    // which change only while that worker calls the engine. If the replica was last refreshed from
    // those rows, this points to them, and pushing the changes simply overwrites them. Otherwise it
    // is null.
    Parameters* refreshed_from = nullptr;
    // From the push of a step until its refresh, the program's statistics are kept here, and those
    // of `base` take their place in `values`.
    std::vector<float> own_statistics = {};
    bool is_pushed = false;  // its changes are in the engine, and it was not refreshed since
    bool was_ever_refreshed = false;
  };

  // How far this worker has come with the mean of push_changes_together(). A change of the
  // membership may interrupt the workers at different stages.
  enum class AverageStage : uint8_t {
    none,
    entered,   // it takes part, but its replicas do not have the tables' values as their base yet
    rebased,   // its replicas hold its contribution
    pushing,   // all contributing workers have rebased, so this one may push its share
    complete,  // all workers have pushed
  };

  // Whether the job can never have another worker.
  bool is_alone() const { return config_.max_nodes() * config_.cluster.workers == 1; }
  // The parameters to read. If the scheme averages the tables, they are this worker's own model if
  // it has changed a row since the last collective operation, and otherwise the mean of all
  // workers' models.
  Parameters& for_reading(WorkerGeneration& generation) const;
  // Calls `withdraw_` if this process is catching up and might read newer values than the other
  // workers read at the same point of the program.
  void withdraw_if_reads_may_differ(WorkerGeneration& generation) const;
  // These find the rows' addresses, and fill rows_ and latched_. The second is for the scheme in
  // which groups of rows (*partitions*) move between the nodes as a whole. `access` says whether
  // the rows will be only read or also changed.
  void locate(Parameters& from, TableId table, std::span<const Key> keys, Access access);
  void locate_in_partitions(Parameters& from, TableId table, std::span<const Key> keys,
                            Access access);
  // The worker's access to the distributed tables. It is nullptr if the scheme averages the tables,
  // or if whole partitions move between the nodes.
  Client* client_of(WorkerGeneration& generation) const;
  // A node stores its rows of a table in groups, which are also called partitions. They are divided
  // round-robin among the node's workers, and this returns this worker's share. For a sparse table
  // (one whose keys are any 64-bit ids), owned_keys() returns the keys in that share.
  std::vector<PartitionView> own_partitions(WorkerGeneration& generation, TableId table) const;
  // Throws Error if a table occurs twice, or has no row with one of the keys.
  void check_parts(std::span<const Part> parts) const;
  void check_push(const Part& part) const;
  // Counts a push, and returns its learning rate, both without and with Adam's bias correction.
  OptimizerStep next_step(TableId table);
  // Throws Error if the table allows only push(), because it is exact, has an optimizer, or delays
  // the creation of rows or removes unused ones.
  void check_edit(TableId table) const;
  // Gives `copies` room for the rows of the distinct keys, and returns these keys. `with_base` also
  // makes room for Copies::base.
  std::span<const Key> make_room(WorkerGeneration& generation, TableId table,
                                 std::span<const Key> keys, bool with_base, Copies& copies);
  template <class Float>
  RowsOf<Float> view_of(TableId table, std::shared_ptr<Copies> copies) const;
  // Returns a buffer that the program no longer uses, after pushing any edits in it.
  std::shared_ptr<Copies> unused_buffer(WorkerGeneration& generation, TableId table);
  void push_edit(WorkerGeneration& generation, TableId table,
                 const std::shared_ptr<Copies>& copies);
  // These copy rows to `into`. The second chooses the source: client_of(), or else for_reading().
  void read(Parameters& from, TableId table, std::span<const Key> keys, std::span<float> into);
  void read_for_program(WorkerGeneration& generation, TableId table, std::span<const Key> keys,
                        std::span<float> into);
  // Adds `values` times `factor`. If `base` is given, it adds (`values` - `base`) times `factor`
  // instead, and then sets `base` to `values`.
  void add(WorkerGeneration& generation, TableId table, std::span<const Key> keys,
           std::span<const float> values, float* base, float factor = 1);
  static void set_statistics_aside(Replica& replica);  // into Replica::own_statistics
  static bool differs_from_base(const Replica& replica);
  void push_replica(WorkerGeneration& generation, Replica& replica);
  // The part of push_changes_together() that changes the tables. All workers must call it.
  void push_mean(WorkerGeneration& generation, bool contributes);
  void complete_average();
  // Whether this worker has anything to contribute to the mean of the replicas.
  bool has_changed_replicas() const;
  // Sets Replica::base to the table's current values. With `keeps_values` false, the trained values
  // move along with it, so that their difference from the base stays the same.
  void rebase(WorkerGeneration& generation, Replica& replica, bool keeps_values);
  // Pushes these fractions of the differences between the replica and its base.
  void push_share(WorkerGeneration& generation, Replica& replica, double of_trained_values,
                  double of_statistics);
  std::vector<TableId> tables_with_adam() const;
  // Records the current push in a row's stamps. Returns false if the row contains it already.
  bool stamp(std::span<float> stamps);

  const EngineConfig& config_;
  const uint32_t worker_;
  Declarations& declared_;
  WorkerSlot& slot_;
  ProgramPosition& position_;
  const WorkerSlot::Attempt withdraw_;

  // The buffers of pulled and edited rows, by table. A buffer is reused once the program has no
  // view of it.
  std::vector<std::vector<std::shared_ptr<Copies>>> copies_;
  std::vector<Replica> replicas_;
  AverageStage average_stage_ = AverageStage::none;
  uint32_t average_pass_ = 0;  // the collective operation to which that stage applies
  uint64_t steps_since_average_ = 0;
  std::deque<OptimizerProgress> progress_;  // by table
  std::set<uint32_t> pushed_with_adam_;     // Adam tables pushed to since share_adam_counts()
  std::optional<uint64_t> block_;           // from begin_block(); empty outside a block
  uint32_t pushed_in_block_ = 0;            // how many rows of exact tables this block has pushed

  // Scratch space.
  table::DistinctKeys distinct_;
  std::vector<Client::Read> reads_;
  std::vector<Client::Update> pushes_;
  std::vector<OptimizerStep> steps_;  // by part of a push
  std::vector<float> delta_;
  std::vector<float*> rows_;
  // If whole partitions move between the nodes: for each of rows_, the start of its partition,
  // which is the address to lock. Otherwise it is empty.
  std::vector<float*> latched_;
};

}  // namespace hemiola::runtime
