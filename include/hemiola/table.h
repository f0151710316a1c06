// Tables: the shared parameters of a job, as rows of floats that every worker can read and add to.
//
// Where a row is stored, and how old a value that a worker reads may be, is decided by the job's
// synchronisation scheme (Config::scheme). Your training code is the same under all schemes:
//
//   Table items = run.table("items", {.rows = 1000, .dim = 64, .init = normal(0.1)});
//   Pulled rows = items.pull(keys);    // copies of the rows
//   items.push(keys, deltas);          // adds to the rows
//
// A table without `rows` is *sparse*: any 64-bit number is a key, and a row takes memory only once
// it is used. A table with an optimizer takes gradients, which the node that owns each row applies:
//
//   Table users = run.table("users", {.dim = 64, .init = normal(0.1), .optimizer = adagrad(0.05)});
//   users.push(ids, gradients);
//
// This is the copying level of the API: the program works on copies of rows. Its calls are never
// aborted. When a node fails, leaves or joins, they wait until the job has agreed on the new set of
// nodes, and then continue. The alternative is the zero-copy level, Run::for_each_block(), which
// gives pointers to the engine's own rows.
#pragma once

#include <concepts>
#include <cstdint>
#include <initializer_list>
#include <iterator>
#include <memory>
#include <span>
#include <vector>

#include "hemiola/core/table_spec.h"
#include "hemiola/storage/row_names.h"

namespace hemiola {

namespace runtime {
class RowCopies;
}

// The initial values of a table's rows. The default is zeros. Random values depend only on the
// job's seed, the table and the row, so every node computes the same ones.
struct Init {
  Initialiser rule = {};
  std::shared_ptr<const std::vector<float>> values = {};
};
Init constant(double value);
Init uniform(double low, double high);
Init normal(double deviation);
// All rows, one after the other. Every worker must give the same values.
Init values(std::vector<float> row_after_row);

// Sparse tables and tables with an optimizer need a scheme of the parameter-server kind, as the
// default ones are, and not one that averages each worker's own copy (replica) of the model. They
// cannot have partitions.
struct TableShape {
  // The keys are 0 to rows - 1. With 0 the table is sparse, and any 64-bit number is a key.
  uint64_t rows = 0;
  uint64_t dim = 1;  // parameters in a row
  Init init = {};
  // How a push changes a row: sgd(), adagrad(), rowwise_adagrad() or adam() of
  // core/row_optimizer.h. By default it is added. The optimizer's state is hidden from the program,
  // and is part of checkpoints.
  RowOptimizer optimizer = {};
  // Further floats at the end of each row, for a program that applies an optimizer itself. They
  // start as zeros and are part of checkpoints, but schemes that average replicas do not average
  // them.
  uint64_t state_dim = 0;
  // The number of partitions, for training data that are cut into a grid of blocks (Run::grid), or
  // 0 if there is no grid. Row r is in partition `r % partitions`, at index `r / partitions`. Under
  // the scheme "rotate" whole partitions move between nodes.
  uint32_t partitions = 0;
  // Makes every push count exactly once, as tables of counts need. When a node fails in the middle
  // of a block (a unit of work), some of its pushes may have arrived, and the block is repeated. An
  // exact table skips the pushes that it already has. This requires that a block pushes the same
  // keys in the same order each time, and costs two floats in each row for each worker of the job.
  bool exact = false;

  // Limits on the growth of a sparse table. A table that has one cannot be exact or strict, have
  // `state_dim`, or be changed in place, and its placement is always "static".

  // A row is stored only at the push with this number to its key, counted over all workers, from 1
  // to 255. Earlier pushes are dropped, and the key reads as its initial value. A key that repeats
  // within a push counts once. The counts take bounded memory and have no backup, so a key may need
  // more pushes if it is very rare, or after a change of the membership or a resume.
  uint64_t admit_after = 1;
  // A row that no push has changed for at least so many steps is removed, and its key starts
  // afresh. With 0 rows stay. The job's count of steps is that of its busiest worker. Rows are
  // removed only in collective operations (see run.h), so an endless stream must be cut into loops
  // over blocks. If these are short, a row is gone after one and a half times this number of steps.
  uint64_t expire_after = 0;
};

// Optional details for the overload of Run::table() that takes a TableSpec.
struct TableDetails {
  // What the rows stand for: ranges of rows of one kind, such as users and items, and a function
  // that gives each row's name. With these a checkpoint can be resumed on data that have more rows,
  // or the same rows in another order. `names` must stay valid until the run has ended.
  std::vector<RowKind> kinds = {};
  RowNames names = {};
  // Ranges of rows and their partitions, for the scheme "rotate".
  std::vector<RowPartitions> partitions = {};
};

// Keys of rows, from any range of integers. Signed and unsigned numbers with the same 64 bits are
// the same key.
struct Keys {
  Keys(std::initializer_list<int64_t> keys) : Keys(std::span(keys)) {}
  template <std::integral Number>
  Keys(std::initializer_list<Number> keys) : Keys(std::span(keys)) {}
  template <class Range>
  requires std::integral<std::iter_value_t<decltype(std::declval<Range&>().begin())>> Keys(
      Range&& keys)
      : all(static_cast<size_t>(std::ranges::distance(keys))) {
    Key* to = all.data();
    for (const auto key : keys) *to++ = Key{static_cast<uint64_t>(key)};
  }

  std::vector<Key> all;
};

// The rows of a list of keys: rows[i] is the row of the i-th key, with dim + state_dim floats.
// Equal keys share their memory.
template <class Float>
class RowsOf {
 public:
  std::span<Float> operator[](size_t i) const { return {values_ + places_[i] * stride_, length_}; }
  size_t size() const { return size_; }

 private:
  friend class runtime::RowCopies;

  Float* values_ = nullptr;
  const uint32_t* places_ = nullptr;
  size_t stride_ = 0, length_ = 0, size_ = 0;
  std::shared_ptr<const void> memory_;
};
using Pulled = RowsOf<const float>;
using Edited = RowsOf<float>;

// A handle that is cheap to copy. It belongs to the Run that declared it. Calls throw Error for a
// key that is not a row of the table, and when the job has ended.
class Table {
 public:
  // Returns copies of the rows, after waiting until they are as fresh as the scheme demands. They
  // always contain this worker's own pushes. The state of the table's optimizer is left out.
  Pulled pull(const Keys& keys) const;
  // The same into the program's own array, which gets a row for each key, one after the other.
  void pull_into(const Keys& keys, std::span<float> rows) const;
  // Like pull(), but it never makes a sparse table store a row, which pull() and prefetch() do
  // under the schemes and placements that keep lasting copies. It is meant for evaluation on
  // unknown ids.
  Pulled lookup(const Keys& keys) const;
  // Adds `updates` to the rows, one row after the other. Keys may repeat. If the table has an
  // optimizer, `updates` are gradients of `dim` floats, and each row takes one step with the sum of
  // its gradients.
  void push(const Keys& keys, std::span<const float> updates) const;
  void push(const Keys& keys, std::initializer_list<float> updates) const;
  // Changes the optimizer's learning rate for the later pushes of this worker. Like a variable of
  // Run::state(), it is restored in a process that resumes or replaces another.
  void set_learning_rate(double rate) const;
  // Returns rows that may be changed in place. The changes are pushed by the next Run::step() or
  // collective operation (see run.h) at the latest. Exact tables and tables with an optimizer do
  // not allow this.
  Edited edit(const Keys& keys) const;
  // A hint that this worker will pull these rows in `steps` steps from now. Returns at once.
  void prefetch(const Keys& keys, uint32_t steps = 1) const;
  // Copies of all rows of a dense table, one after the other. For a sparse table see
  // Run::owned_keys().
  std::vector<float> values() const;

  // The table's number in calls of Parameters, the interface of the zero-copy level. Tables are
  // numbered in the order of declaration.
  TableId id() const { return id_; }

 private:
  friend class Run;
  Table(runtime::RowCopies& rows, TableId id) : rows_(&rows), id_(id) {}

  runtime::RowCopies* rows_;
  TableId id_;
};

// One table's part in Run::pull(), lookup() and prefetch(), and in Run::push().
struct TableKeys {
  Table table;
  Keys keys;
};
struct TableUpdates {
  Table table;
  Keys keys;
  std::span<const float> updates;
};

// Draws random rows of a table, for example negative samples. The engine chooses the rows, so it
// can prefer those that are on this node (the setting sync.sampling).
class KeySampler {
 public:
  std::vector<int64_t> draw(uint32_t count) const;

  // The sampler's number in Parameters::prepare_sample().
  uint32_t id() const { return id_; }

 private:
  friend class Run;
  KeySampler(runtime::RowCopies& rows, uint32_t id) : rows_(&rows), id_(id) {}

  runtime::RowCopies* rows_;
  uint32_t id_;
};

}  // namespace hemiola
