// A replica has two representations. The worker trains in its *rows*, which are padded and next to
// their optimiser state. The schemes, except `merge`, use only its *values*, one flat vector. Where
// the layouts are equal and no exchange changes the values during a step, they share their memory.
//
// *Borrowed* rows are arrays of the user's program, which may use them whenever it is not in a
// call, even during a membership change, unless it has lent them (model_link.h).
//
// Thread safety: the rows belong to the worker, unless lent, and all else to the event loop.
// collect_changes() and update_rows() are called while the worker is blocked in a call.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "hemiola/average/replicas/options.h"
#include "hemiola/core/place.h"
#include "hemiola/core/table_spec.h"
#include "hemiola/unstable/core/memory/arena.h"

namespace hemiola {

// Where each row is in a replica's rows and in its values. Sizes and offsets count floats.
class ReplicaLayout {
 public:
  // With `whole_rows` the optimiser state is averaged too.
  explicit ReplicaLayout(std::span<const TableSpec> tables, bool whole_rows = false);

  size_t floats() const { return floats_; }  // the size of a replica
  size_t values() const { return values_; }  // how many floats are averaged
  // Row k of a table is at table_at(table) + k * stride(table).
  size_t table_at(TableId table) const { return tables_[table.value].at; }
  size_t stride(TableId table) const { return tables_[table.value].stride; }
  size_t value_at(TableId table, Key k) const {
    return tables_[table.value].value_at + size_t{k.value} * tables_[table.value].width;
  }
  size_t width(TableId table) const { return tables_[table.value].width; }  // values of a row
  std::span<const TableSpec> tables() const { return specs_; }

  // Whether the values are contiguous within a replica.
  bool plain() const { return runs_.size() == 1 && runs_[0].times == 1; }

  // Calls f(pointer into the replica, offset in the vector of values, count) for each contiguous
  // run of values.
  template <class F>
  void for_each_run(float* replica, F&& f) const {
    size_t at = 0;
    for (const Run& run : runs_) {
      for (size_t i = 0; i < run.times; ++i, at += run.count) {
        f(replica + run.from + i * run.stride, at, run.count);
      }
    }
  }

  // Writes the initial values of all rows, including the optimiser state.
  void initialise(float* replica) const;

 private:
  // `at` and `stride` locate the rows in a replica; `value_at` and `width` in the vector of values.
  struct Table {
    size_t at = 0, stride = 0, value_at = 0, width = 0;
  };
  // `times` runs of `count` values each. The first is at the offset `from` of a replica, and they
  // are `stride` floats apart.
  struct Run {
    size_t from = 0, stride = 0, count = 0, times = 0;
  };

  std::vector<TableSpec> specs_;
  std::vector<Table> tables_;
  std::vector<Run> runs_;
  size_t floats_ = 0, values_ = 0;
};

// The arrays in which one worker's program keeps its model.
struct BorrowedMemory {
  std::vector<std::span<float>> parameters;  // the rows of its replica
  // Untrained values, such as batch normalisation's variance. They are averaged only in the exact
  // mean, because compression or momentum could, for example, make a variance negative.
  std::vector<std::span<float>> statistics;
  // The only array of parameters is a copy of the model, which the program does not use in a step.
  bool can_be_lent = false;
};

class Replica {
 public:
  // `floating` means that the worker's changes are added to values(), so exchanges may change
  // values() while the worker computes. Without it, the worker's rows overwrite values().
  Replica(const ReplicaLayout& layout, bool floating);
  // It does not touch `memory` until start_from_rows().
  Replica(BorrowedMemory memory, bool floating);

  float* rows() const { return rows_.data(); }  // REQUIRES: it is not borrowed
  std::span<float> values() { return values_; }
  std::span<const std::span<float>> statistics() const { return borrowed_.statistics; }
  bool can_be_lent() const { return borrowed_.can_be_lent; }

  // Copies the rows into values(), which discards what exchanges have added to the values.
  void start_from_rows();
  bool has_started() const { return has_started_; }
  // Declares that values() must not be used until the next start_from_rows().
  void forget_values() { has_started_ = false; }

  // Transfers the worker's changes since the last update_rows() to values(), multiplied by `times`.
  // REQUIRES: floating, or times == 1.
  void collect_changes(float times = 1);
  // Sets the worker's model to values().
  void update_rows();

  // For floating rows that are lent. The first is collect_changes() for a range, after which the
  // worker keeps its model as it is.
  void collect_range(size_t first, size_t count);
  // Moves what the worker's model lacks of values() into the rows, or else adds it to them.
  void write_update(bool adds);
  void withdraw_update();  // the worker will not get it

 private:
  // `contiguous` points to the rows if they have the layout of the values. Otherwise it is nullptr.
  void allocate_values(size_t count, float* contiguous, bool floating);
  template <class F>
  void for_each_run(F&& f) const;

  const ReplicaLayout* layout_ = nullptr;  // null if the rows are borrowed
  Arena<float> rows_;
  BorrowedMemory borrowed_;
  Arena<float> own_values_;  // empty if values() share the memory of the rows
  Arena<float> base_;        // floating: what the worker got at the last update_rows()
  std::span<float> values_;
  bool has_started_ = false;
};

// The replicas of one node's workers, and the mean over all workers of the job.
class ReplicaSet {
 public:
  // Throws Error if the model has no parameters, or if `options.merge` does not match the tables.
  ReplicaSet(std::vector<TableSpec> tables, Place place, AverageOptions options);
  // Borrows one entry of `memory` for each local worker. Such a set has no layout() and no mean().
  ReplicaSet(std::vector<BorrowedMemory> memory, Place place, AverageOptions options);

  bool is_borrowed() const { return layout_.tables().empty(); }
  size_t values() const { return replicas_[0]->values().size(); }  // floats that are exchanged
  const Place& place() const { return place_; }
  const AverageOptions& options() const { return options_; }
  const ReplicaLayout& layout() const { return layout_; }

  // After a membership change the workers keep their replicas and get new WorkerIds.
  void move_to(Place place, std::vector<uint64_t> machine_ids = {}) {
    place_ = place;
    machine_ids_ = std::move(machine_ids);
  }
  // The FailureDomain::machine of each participant. Empty if each has a machine of its own.
  std::span<const uint64_t> machine_ids() const { return machine_ids_; }
  // Whether this node has joined a running job and has not yet received the mean of the others.
  bool lacks_model() const { return lacks_model_; }
  void on_model_received() { lacks_model_ = false; }
  // Stays true when the mean has arrived.
  bool joined_running_job() const { return joined_running_job_; }
  void on_joining_running_job() { joined_running_job_ = lacks_model_ = true; }

  // The initial model, or the mean at the last membership change. The public copies of
  // schemes/link_copies.h start from it. It is empty if the scheme does not need it.
  std::span<const float> common_start() const { return common_start_; }
  // Does nothing if the scheme does not need common_start().
  void set_common_start(std::span<const float> values);

  // The outer optimiser's momentum, which is kept here to outlive a membership change. It is empty
  // until a scheme that has momentum begins.
  std::vector<float>& momentum() { return momentum_; }
  void set_momentum(std::span<const float> values) {
    momentum_.assign(values.begin(), values.end());
  }

  bool here(WorkerId worker) const { return place_.node_of(worker) == place_.self; }
  // Whether the workers of a node share one replica.
  bool shared() const { return options_.rule.merges(); }
  Replica& of(WorkerId worker) const {
    return *replicas_[shared() ? 0 : worker.value - place_.first_worker().value];
  }

  // The mean of all replicas, laid out like a replica. Its optimiser state is meaningful only if
  // shared(). It is written while all workers of the node are blocked in a call to Hemiola.
  float* mean() const { return mean_.data(); }

 private:
  Place place_;
  std::vector<uint64_t> machine_ids_;
  AverageOptions options_;
  ReplicaLayout layout_;
  std::vector<std::unique_ptr<Replica>> replicas_;
  std::vector<float> common_start_;
  std::vector<float> momentum_;
  bool joined_running_job_ = false;
  bool lacks_model_ = false;
  Arena<float> mean_;
};

uint64_t fingerprint_of(std::span<const float> values);

// Whether the replicas are floating (see Replica): exchanges change a worker's values while it
// computes, or the scheme multiplies the worker's changes by a factor.
bool mixes_during_steps(const AverageOptions& options);

}  // namespace hemiola
