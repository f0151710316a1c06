// A table of a program's own: rows of floats that all workers read and add to. Public.
#pragma once

#include <concepts>
#include <cstdint>
#include <initializer_list>
#include <iterator>
#include <memory>
#include <span>
#include <vector>

#include "hemiola/core/table_spec.h"

namespace hemiola {

namespace guest {
class Memory;
}

// What rows start with; by default zeros.
struct Init {
  Initialiser rule = {};
  std::shared_ptr<const std::vector<float>> values = {};
};
Init constant(double value);
Init uniform(double low, double high);
Init normal(double deviation);
Init values(std::vector<float> row_after_row);  // the same in all workers

struct TableShape {
  uint64_t rows = 0;
  uint64_t length = 1;  // floats in a row
  Init init = {};
  // For counts. A node that dies in a block may have pushed a part of it, and the block is done
  // again. An exact table then leaves out what it has already. REQUIRES: a block pushes the same
  // keys in the same order each time. Costs 2 floats in each row for each worker of the job.
  bool exact = false;
};

// Numbers of rows, from any range of integers.
struct Keys {
  Keys(std::initializer_list<int64_t> keys) : all(keys) {}
  template <std::integral Number>
  Keys(std::initializer_list<Number> keys) : all(keys.begin(), keys.end()) {}
  template <class Range>
  requires std::integral<std::iter_value_t<decltype(std::declval<Range&>().begin())>> Keys(
      Range&& keys)
      : all(static_cast<size_t>(std::ranges::distance(keys))) {
    int64_t* to = all.data();
    for (const auto key : keys) *to++ = static_cast<int64_t>(key);
  }

  std::vector<int64_t> all;
};

// rows[i] is the row of the i-th key. Equal keys give the same memory.
template <class Float>
class RowsOf {
 public:
  std::span<Float> operator[](size_t i) const { return {values_ + places_[i] * stride_, length_}; }
  size_t size() const { return size_; }

 private:
  friend class guest::Memory;

  Float* values_ = nullptr;
  const uint32_t* places_ = nullptr;
  size_t stride_ = 0, length_ = 0, size_ = 0;
  std::shared_ptr<const void> memory_;
};
using Pulled = RowsOf<const float>;
using Edited = RowsOf<float>;

// Belongs to the worker that made it, and is cheap to copy. Calls throw Error for a key that is no
// row, and when the job has ended.
class Table {
 public:
  // Copies. Waits until they are as fresh as the scheme demands. They have this worker's pushes.
  Pulled pull(const Keys& keys) const;
  // The same to compute in: what you change is pushed by the next tick or step at the latest. Where
  // nobody could notice, these are the table's own rows. Not for exact tables.
  Edited edit(const Keys& keys) const;
  // Adds `deltas`, row after row. Keys may repeat.
  void push(const Keys& keys, std::span<const float> deltas) const;
  void push(const Keys& keys, std::initializer_list<float> deltas) const;
  // A hint: this worker will pull these rows after so many ticks.
  void intend(const Keys& keys, uint32_t ticks = 1) const;
  // All rows, one after the other.
  std::vector<float> values() const;

 private:
  friend class Worker;
  Table(guest::Memory& memory, TableId id) : memory_(&memory), id_(id) {}

  guest::Memory* memory_;
  TableId id_;
};

}  // namespace hemiola
