// Replicas: the copies of the whole model that workers train under the averaging schemes.
//
// A worker wants its rows padded and next to their optimiser state, whereas an exchange with other
// workers wants one flat vector without either. A replica therefore has two representations. The
// worker trains in rows(), and the averaging schemes read and change only values().
// collect_changes() and update_rows() convert between them. Where the two layouts are equal and
// nobody changes the values during a step, they are the same memory and nothing is copied.
//
// Thread safety: rows() belongs to the worker and everything else to the event loop.
// collect_changes() and update_rows() are called while the worker is blocked in a call.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "hemiola/average/replicas/options.h"
#include "hemiola/core/memory/arena.h"
#include "hemiola/core/place.h"
#include "hemiola/core/table_spec.h"

namespace hemiola {

// Where each row of each table (matrix of parameters) is, both in a replica and in the flat vector
// of values.
class ReplicaLayout {
 public:
  // With `whole_rows` the optimiser state is averaged too.
  explicit ReplicaLayout(std::span<const TableSpec> tables, bool whole_rows = false);

  size_t floats() const { return floats_; }  // the size of a replica
  size_t values() const { return values_; }  // how many floats are averaged
  // Row k of a table is at table_at(table) + k * stride(table).
  size_t table_at(TableId table) const { return tables_[table.value].at; }
  size_t stride(TableId table) const { return tables_[table.value].stride; }
  // The offset of row k in the vector of values.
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

class Replica {
 public:
  // `floating` means that exchanges may change values() while the worker computes. The worker's
  // changes are then added to the values instead of replacing them.
  Replica(const ReplicaLayout& layout, bool floating);

  float* rows() const { return rows_.data(); }
  std::span<float> values() { return values_; }

  // Transfers the worker's changes since the last update_rows() to values(), multiplied by `times`.
  // REQUIRES: floating, or times == 1.
  void collect_changes(float times = 1);
  // Sets the worker's model to scale * values() + own * (the model of the last update_rows()).
  // REQUIRES: floating, or the default arguments.
  void update_rows(float scale = 1, float own = 0);

 private:
  const ReplicaLayout& layout_;
  Arena<float> rows_;
  Arena<float> own_values_;  // empty: values are the rows themselves
  Arena<float> base_;        // floating: what the worker got at the last update_rows()
  std::span<float> values_;
};

// The replicas of one node's workers, and the mean over all workers of the job.
class ReplicaSet {
 public:
  // `place` holds this node's number and the numbers of nodes and workers. Throws Error for a model
  // that cannot be replicated.
  ReplicaSet(std::vector<TableSpec> tables, Place place, AverageOptions options);

  const Place& place() const { return place_; }
  const AverageOptions& options() const { return options_; }
  const ReplicaLayout& layout() const { return layout_; }

  // The membership (the set of nodes) has changed: the workers of this node keep their replicas and
  // get new numbers.
  void move_to(Place place) { place_ = place; }
  // Whether this node has joined a running job and has not yet received the mean of the others.
  bool lacks_model() const { return lacks_model_; }
  void set_lacks_model(bool lacks) { lacks_model_ = lacks; }

  // With compression, workers send differences from values that both ends know
  // (schemes/link_copies.h). These are the first such values: the initial model, or the mean at the
  // last membership change.
  std::span<const float> common_start() const { return common_start_; }
  void set_common_start(std::span<const float> values) {
    common_start_.assign(values.begin(), values.end());
  }

  // The averaging scheme's momentum from before the last membership change, with one float for each
  // value. Empty if there is none.
  std::span<const float> momentum() const { return momentum_; }
  void set_momentum(std::span<const float> values) {
    momentum_.assign(values.begin(), values.end());
  }

  bool here(WorkerId worker) const { return place_.node_of(worker) == place_.self; }
  // Whether the workers of a node share one replica, as they do under the scheme `merge`
  // (schemes/merging.h).
  bool shared() const { return options_.rule.merges(); }
  Replica& of(WorkerId worker) const {
    return *replicas_[shared() ? 0 : worker.value - place_.first_worker().value];
  }

  // The mean of all replicas, laid out like a replica. Its optimiser state is meaningful only if
  // shared(). It is written while all workers of the node are blocked in a call.
  float* mean() const { return mean_.data(); }

 private:
  Place place_;
  AverageOptions options_;
  ReplicaLayout layout_;
  std::vector<std::unique_ptr<Replica>> replicas_;
  std::vector<float> common_start_;  // kept only where a codec needs it
  std::vector<float> momentum_;
  bool lacks_model_ = false;
  Arena<float> mean_;
};

// A hash of the values' bits, by which nodes check that their replicas are equal.
uint64_t fingerprint_of(std::span<const float> values);

// Whether under this scheme exchanges change a worker's values while it computes.
bool mixes_during_steps(const AverageRule& rule);
// Whether the scheme has momentum that must survive a membership change.
bool has_momentum(const AverageRule& rule);

}  // namespace hemiola
