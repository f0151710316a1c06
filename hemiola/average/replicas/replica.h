// Replicas: whole models, one for each worker, and where in them the averaged numbers are.
//
// The worker trains in rows(). Others see its values(): the model's own numbers, packed, without
// padding and optimiser state. A strategy reads and changes values() only.
//
// Thread safety: rows() belongs to the worker, all else to the loop. take_in() and give_out() are
// called while the worker waits in a call.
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

class ReplicaLayout {
 public:
  // whole_rows: optimiser state counts as values.
  explicit ReplicaLayout(std::span<const TableSpec> tables, bool whole_rows = false);

  size_t floats() const { return floats_; }  // of a replica
  size_t values() const { return values_; }  // those that are averaged
  // Row k of a table is at table_at(table) + k * stride(table).
  size_t table_at(TableId table) const { return tables_[table.value].at; }
  size_t stride(TableId table) const { return tables_[table.value].stride; }
  // Where row k's values begin among all values.
  size_t value_at(TableId table, Key k) const {
    return tables_[table.value].value_at + size_t{k.value} * tables_[table.value].width;
  }
  size_t width(TableId table) const { return tables_[table.value].width; }  // values of a row
  std::span<const TableSpec> tables() const { return specs_; }

  // In a replica the values are contiguous.
  bool plain() const { return runs_.size() == 1 && runs_[0].times == 1; }

  // Calls f(float* in the replica, size_t at among the values, size_t count) for each run.
  template <class F>
  void for_each_run(float* replica, F&& f) const {
    size_t at = 0;
    for (const Run& run : runs_) {
      for (size_t i = 0; i < run.times; ++i, at += run.count) {
        f(replica + run.from + i * run.stride, at, run.count);
      }
    }
  }

  // Initial values of all rows, states included.
  void initialise(float* replica) const;

 private:
  struct Table {
    size_t at = 0, stride = 0, value_at = 0, width = 0;
  };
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
  // floating: others may change values() while the worker computes; its own changes are then added.
  Replica(const ReplicaLayout& layout, bool floating);

  float* rows() const { return rows_.data(); }
  std::span<float> values() { return values_; }

  // Adds to values() what the worker has changed since the last give_out(), times `times`.
  // REQUIRES: floating, or times == 1.
  void take_in(float times = 1);
  // The worker continues from values() * scale + own * the model that it got the last time.
  // REQUIRES: floating, or the defaults.
  void give_out(float scale = 1, float own = 0);

 private:
  const ReplicaLayout& layout_;
  Arena<float> rows_;
  Arena<float> own_values_;  // empty: values are the rows themselves
  Arena<float> base_;        // floating: what the worker got at the last give_out()
  std::span<float> values_;
};

// The replicas of one node's workers, and the mean over all workers of the job.
class ReplicaSet {
 public:
  // Throws Error for a model that cannot be replicated.
  ReplicaSet(std::vector<TableSpec> tables, Place place, AverageOptions options);

  const Place& place() const { return place_; }
  const AverageOptions& options() const { return options_; }
  const ReplicaLayout& layout() const { return layout_; }

  // The membership has changed: the workers of this node keep their replicas and get new numbers.
  void move_to(Place place) { place_ = place; }
  // This node joined a running job: its replicas mean nothing until they hold a mean.
  bool knows_nothing() const { return knows_nothing_; }
  void set_knows_nothing(bool nothing) { knows_nothing_ = nothing; }

  // Values that all workers know: the initial ones, or the mean at the last change of the view.
  std::span<const float> common_start() const { return common_start_; }
  void set_common_start(std::span<const float> values) {
    common_start_.assign(values.begin(), values.end());
  }

  // As long as the values; see ReplicaGroup::carried().
  std::span<const float> carried() const { return carried_; }
  void set_carried(std::span<const float> values) { carried_.assign(values.begin(), values.end()); }

  bool here(WorkerId worker) const { return place_.node_of(worker) == place_.self; }
  // The workers of a node share one replica.
  bool shared() const { return options_.rule.merges(); }
  Replica& of(WorkerId worker) const {
    return *replicas_[shared() ? 0 : worker.value - place_.first_worker().value];
  }

  // Laid out like a replica, but only if shared() with meaningful optimiser state. Written while
  // all workers of the node wait in a MeanCall.
  float* mean() const { return mean_.data(); }

 private:
  Place place_;
  AverageOptions options_;
  ReplicaLayout layout_;
  std::vector<std::unique_ptr<Replica>> replicas_;
  std::vector<float> common_start_;  // kept only where a codec needs it
  std::vector<float> carried_;
  bool knows_nothing_ = false;
  Arena<float> mean_;
};

// A hash of the bits: other values nearly always have another one.
uint64_t fingerprint_of(std::span<const float> values);

// Whether others change a worker's values while it computes.
bool floats_under(const AverageRule& rule);
// Whether a strategy hands momentum, as long as the values, on to the next view.
bool carries_over(const AverageRule& rule);

}  // namespace hemiola
