// Tables: the shared parameters of a job, as rows of floats that every worker can read and add to.
// The scheme decides where a row is stored and how stale a read may be, but the code is the same:
//
//   Table items = run.table("items", {.rows = 1000, .dim = 64, .init = normal(0.1)});
//   Pulled rows = items.pull(keys);    // copies of the rows
//   items.push(keys, deltas);          // adds to the rows
//
// A table without `rows` is *sparse*: any 64-bit number is a key, and a row takes memory only once
// it is used. A table with an optimizer takes gradients, which the owner of each row applies.
//
// These calls are the copying level of the API (run.h). A membership change delays them, but does
// not abort them.
#pragma once

#include <concepts>
#include <cstdint>
#include <initializer_list>
#include <iterator>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "hemiola/core/distribution.h"
#include "hemiola/core/table_spec.h"
#include "hemiola/storage/row_names.h"

namespace hemiola {

namespace runtime {
class TableReads;
class Worker;
}  // namespace runtime

// The initial values of a table's rows. The default is zeros. Random values depend only on the
// job's seed, the table and the row, so every node computes the same ones.
struct Init {
  Initialiser rule = {};  // which of the four functions below has made this, and its arguments
  std::shared_ptr<const std::vector<float>> values = {};  // the argument of values(), or null
};
Init constant(double value);
Init uniform(double low, double high);
Init normal(double deviation);
// All rows, one after the other. Every worker must give the same values.
Init values(std::vector<float> row_after_row);

// Sparse tables and tables with an optimizer cannot have `partitions`. They need a scheme that adds
// up all pushes, such as "ssp(3)". An averaging scheme is allowed only if the program has a
// Run::replica() for it to average.
struct TableShape {
  // The keys are 0 to rows - 1. With 0 the table is sparse, and any 64-bit number is a key.
  uint64_t rows = 0;
  uint64_t dim = 1;  // parameters in a row
  Init init = {};
  // How a push changes a row: sgd(), adagrad(), rowwise_adagrad() or adam() of
  // core/row_optimizer.h. By default the pushed values are added to the row. The optimizer's state
  // is hidden from the program, and is part of checkpoints. A table with an optimizer cannot be
  // `exactly_once` or have `state_dim`.
  RowOptimizer optimizer = {};
  // Further floats at the end of each row, for a program that applies an optimizer itself. They
  // start as zeros and are part of checkpoints, but schemes that average replicas do not average
  // them.
  uint64_t state_dim = 0;
  // The number of partitions for Run::grid() and "rotate", or 0 for none. Row r is in partition `r
  // % partitions`, at index `r / partitions`.
  uint32_t partitions = 0;
  // Makes every push count exactly once, even if its block is repeated after a failure. All pushes
  // must be made in Run::blocks() or Run::once(), and a block must push the same keys in the same
  // order each time. It costs two floats in each row for each worker of the job.
  bool exactly_once = false;
  // Only for the message of a compiler that meets the old name.
  struct RenamedToExactlyOnce {
  } exact = {};

  // The next two members limit the growth of a sparse table. Such a table cannot be `exactly_once`,
  // have `state_dim`, or be used with Table::edit() or "bsp strict". Its placement is always
  // "static".

  // A key gets a stored row only when it has been pushed to this many times, by all workers
  // together. The number is from 1 to 255. Earlier pushes are dropped, and the key reads as its
  // initial value. A key that repeats within a push counts once. A key may need more pushes,
  // because the counts are kept in a cache that forgets the least recently pushed keys, and can be
  // lost when the set of nodes changes or the job resumes from a checkpoint.
  uint64_t admit_after = 1;
  // A row that no push has changed for at least this many training steps is removed, and its key is
  // treated as new. With 0, no row is removed. Between two collective operations, the job's count
  // of steps grows by the largest number of steps that any one worker has taken. Rows are removed
  // only in collective operations, so an endless stream of data must be cut into a series of loops
  // over blocks. If collective operations are at most m steps apart, a row is gone at most
  // 1.5 * expire_after + 2 * m steps after its last push.
  uint64_t expire_after = 0;
};

// Optional details for the overload of Run::table() that takes a TableSpec.
struct TableDetails {
  // What the rows stand for. With these a checkpoint can be resumed on data that have more rows, or
  // the same rows in another order. `names` must stay valid until the run has ended.
  std::vector<RowKind> kinds = {};
  RowNames names = {};
  // For the scheme "rotate": ranges of rows, each with the number of partitions it is cut into.
  std::vector<RowPartitions> partitions = {};
};

// Keys of rows, from any range of integers. Signed and unsigned numbers with the same 64 bits are
// the same key.
struct Keys {
  Keys(std::initializer_list<int64_t> keys) : Keys(std::span(keys)) {}
  template <std::integral Number>
  Keys(std::initializer_list<Number> keys) : Keys(std::span(keys)) {}
  template <class Range>
    requires std::integral<std::iter_value_t<decltype(std::declval<Range&>().begin())>>
  Keys(Range&& keys) : all(static_cast<size_t>(std::ranges::distance(keys))) {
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
  friend class runtime::TableReads;

  Float* values_ = nullptr;
  const uint32_t* places_ = nullptr;  // for each key, the index of its row in values_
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
  // Like pull(), but copies into `rows`, which gets a row for each key, one after the other.
  void pull_into(const Keys& keys, std::span<float> rows) const;
  // Like pull(), but for evaluation on unknown ids. It never makes a sparse table store a row, as
  // pull() and prefetch() do under some schemes and placements.
  Pulled lookup(const Keys& keys) const;
  // Adds `updates`, which has one row for each key, to the table. Keys may repeat. If the table has
  // an optimizer, `updates` are gradients of `dim` floats, and each row takes one step with the sum
  // of its gradients.
  void push(const Keys& keys, std::span<const float> updates) const;
  void push(const Keys& keys, std::initializer_list<float> updates) const;
  // Changes the optimizer's learning rate for the later pushes of this worker. A process that
  // resumes from a checkpoint or replaces a failed one gets the rate that one of the workers had
  // set, so all workers should set the same rate.
  void set_learning_rate(double rate) const;
  // Returns rows that may be changed in place. The changes are pushed by the next Run::step() or
  // collective operation at the latest. Tables with `exactly_once` or an optimizer do not allow
  // this.
  Edited edit(const Keys& keys) const;
  // A hint that this worker will pull these rows in `steps` steps from now. Returns at once.
  void prefetch(const Keys& keys, uint32_t steps = 1) const;
  // Copies of all rows of a dense table, one after the other. For a sparse table see
  // Run::owned_keys().
  std::vector<float> values() const;

  // The table's number in calls of Parameters. Tables are numbered in the order of declaration.
  TableId id() const { return id_; }

 private:
  friend class Run;
  Table(runtime::Worker& worker, TableId id) : worker_(&worker), id_(id) {}

  runtime::Worker* worker_;
  TableId id_;
};

// One table's arguments of Run::pull(), lookup(), prefetch() and push().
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
  // With a seed the rows depend on nothing else. Exact steps need one.
  std::vector<int64_t> draw(uint32_t count, std::optional<uint64_t> seed = {}) const;

  // The sampler's number in Parameters::prepare_sample().
  uint32_t id() const { return id_; }

 private:
  friend class Run;
  KeySampler(runtime::Worker& worker, uint32_t id) : worker_(&worker), id_(id) {}

  runtime::Worker* worker_;
  uint32_t id_;
  mutable std::shared_ptr<const Distribution> distribution_;  // made by the first draw with a seed
};

}  // namespace hemiola
