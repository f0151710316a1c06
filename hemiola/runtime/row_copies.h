// One worker's tables and replicas: copies between the guest's memory and the engine's rows. Where
// nodes may come or go the guest never points into the engine, so rows may move while it computes.
//
// A push first gets all its rows, which may wait, and then adds, which does not. So a change of the
// membership finds it either done or not begun.
//
// A row of an exact table ends with a *stamp* for each worker: the last block in which that worker
// pushed to it, and how many rows that block had pushed by then. Value and stamp travel together,
// so whoever does a block again sees in each row which of its pushes are in it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "hemiola/guest/seat.h"
#include "hemiola/guest/table.h"
#include "job/job.h"

namespace hemiola::guest {

// A process that catches up has read a table, which no longer has the values of that time. All
// that it would do with them is in doubt, so it leaves the job to the others.
struct ReadTooLate {};

// Thread safety: the guest's thread. Functions that take a shift: whoever has that.
class Memory {
 public:
  Memory(const Job& job, uint32_t worker, Seat& seat) : job_(job), worker_(worker), seat_(seat) {}

  TableId declare(const std::string& name, const TableShape& shape);
  void declare(const std::string& name, std::span<float> replica);
  std::vector<TableSpec> specs() const;
  // What all workers must agree on, as lines "key = value".
  const std::string& declared() const { return declared_; }
  // The memory of its replicas, with their names.
  std::vector<std::pair<const float*, std::string>> buffers() const;
  bool has_stamps() const;

  Pulled pull(TableId table, const Keys& keys);
  Edited edit(TableId table, const Keys& keys);
  void push(TableId table, const Keys& keys, std::span<const float> deltas);
  void intend(TableId table, const Keys& keys, uint32_t ticks);
  std::vector<float> values(TableId table);

  // Adds what the guest has changed in edited rows; in those and in its replicas. A second call
  // adds nothing.
  void push_edits(Shift& shift);
  void take_changes(Shift& shift);
  // Throws NonFiniteValue. Replicas that are shared are checked when they leave the node.
  void require_finite_unshared() const;
  // Writes the engine's values into the replicas that were taken.
  void show_replicas(Shift& shift);
  // The work has returned: their memory is gone.
  void forget_replicas() { replicas_.clear(), unshared_.clear(); }
  // The rows will change: keeps what the replicas were last given.
  void end_shift();
  // Changes a row that this node owns, by nothing.
  void touch(Shift& shift);

  // Course sets these, with a shift.
  bool replays = false;           // the job is beyond this worker's step: pushes do not count
  bool changed = false;           // since the last step; until then reads give the mean
  std::optional<uint64_t> block;  // or once(); numbered through the whole job
  uint32_t pushed = 0;            // rows of exact tables, in this block

 private:
  struct Copies {
    std::vector<Key> keys;  // each once
    std::vector<uint32_t> places;
    std::vector<float> memory;
    std::span<float> values;
    float* base = nullptr;  // of edited rows that are still to be pushed
  };
  struct Declared {
    TableSpec spec;  // its value_columns are the guest's, the others are stamps
    Init init;
    bool exact = false;
    std::vector<std::shared_ptr<Copies>> copies = {};  // those that the guest let go are used again
  };
  struct Replica {
    TableId table;
    std::span<float> values;
    std::vector<Key> keys = {};
    // What `values` was last given. Under averages a worker has rows of its own, which change only
    // in its calls: while these are `shown`, they stand for `base` and save a copy.
    std::vector<float> base = {};
    Parameters* shown = nullptr;
    bool taken = false;  // and not shown since
  };

  bool is_alone() const { return job_.most_nodes() * job_.cluster.workers == 1; }
  Parameters& reading(Shift& shift) const;
  std::span<float* const> rows(Parameters& from, TableId table, std::span<const Key> keys,
                               Access access);
  std::span<const Key> keys_in(TableId table, const Keys& keys);
  void find_equal(TableId table, const Keys& keys, Copies& into);
  template <class Float>
  RowsOf<Float> take(TableId table, const Keys& keys);
  std::shared_ptr<Copies> free_copies(Shift& shift, TableId table);
  void push_edit(Shift& shift, TableId table, const std::shared_ptr<Copies>& copies);
  void read(Parameters& from, TableId table, std::span<const Key> keys, std::span<float> into);
  // Adds `values`; or `values` - `base`, and then `base` is `values`.
  void add(Shift& shift, TableId table, std::span<const Key> keys, std::span<const float> values,
           float* base, float times = 1);
  bool stamp(std::span<float> stamps);

  const Job& job_;
  const uint32_t worker_;
  Seat& seat_;
  std::vector<Declared> tables_;
  std::vector<Replica> replicas_;
  std::vector<std::span<const float>> unshared_;  // the replicas of a worker that is alone
  std::string declared_;
  std::vector<Key> keys_;
  std::vector<float> delta_;
  std::vector<float*> rows_;
  std::vector<uint32_t> found_;  // a hash table: 1 + the place of a key among the different ones
};

}  // namespace hemiola::guest
