// The description of a table: its name, its shape and its initial values.
//
// A table is a matrix of floats whose rows are distributed over the nodes and addressed by a Key. A
// row holds the values of the model, optionally followed by the optimiser's state for them, so that
// both move between nodes together. All nodes declare the same tables.
//
//   // 16 values for each item, followed by 16 of AdaGrad's sums.
//   TableSpec items{.name = "items", .rows = 10'000, .row_length = 32, .value_columns = 16,
//                   .init = {.kind = Initialiser::Kind::normal, .b = 0.1f, .seed = 1}};
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "hemiola/core/row_optimizer.h"
#include "hemiola/core/types.h"

namespace hemiola {

// Initial values are a pure function of the table's spec, the key and the column, so every node can
// compute any row and none has to be sent. `kind` determines the first `value_columns` columns, and
// the remaining columns (the optimiser's state) are set to `state`.
struct Initialiser {
  enum class Kind : uint8_t { constant, uniform, normal, given };

  Kind kind = Kind::constant;
  float a = 0;      // constant: the value; uniform: low; normal: mean
  float b = 0;      // uniform: high; normal: standard deviation
  float state = 0;  // for the columns after the first value_columns
  uint64_t seed = 0;
  // For Kind::given: `value_columns` floats for each row, the same on all nodes. Not owned.
  const float* given = nullptr;
};

// Whether a worker only reads the rows that it asks for, or also changes them.
enum class Access : uint8_t { read, write };

struct TableSpec {
  std::string name;
  // A dense table has the keys 0 .. rows - 1. If `rows` is 0, the table is sparse: every 64-bit
  // number is a key, and a row takes memory only once it has been used.
  uint32_t rows = 0;
  uint32_t row_length = 0;  // floats in a row, optimiser state included
  // How many of these floats are the model's values; 0 means all.
  uint32_t value_columns = 0;
  Initialiser init;
  // The rule by which an update changes a row. By default, updates are simply added. With an
  // optimizer such as AdaGrad, the columns after the values are its state. Workers must then send
  // gradients with Table::push(), and may not write to the rows directly.
  RowOptimizer optimizer = {};

  bool sparse() const { return rows == 0; }
  uint32_t values() const { return value_columns == 0 ? row_length : value_columns; }
};

// Divides the rows first .. first + rows - 1 of a table round-robin into `count` partitions: row
// first + i belongs to partition i % count. With the setting sync.scheme=rotate, the nodes take
// turns training on a partition, which moves as a whole to the node that needs it next.
struct RowPartitions {
  std::string name;  // what the rows stand for, such as "users"
  uint32_t first = 0, rows = 0, count = 1;

  uint32_t rows_in(uint32_t partition) const { return (rows - partition + count - 1) / count; }
};

// The distance between consecutive rows in floats. Rows are padded to cache lines if that makes
// them at most an eighth longer.
uint32_t row_stride(uint32_t row_length);

// Writes the initial value of a row, which has `row_length` floats.
void initialise_row(const TableSpec& spec, Key key, std::span<float> row);

// Whether all initial values are zero, in which case zeroed memory needs no initialisation.
bool starts_as_zeros(const TableSpec& spec);

}  // namespace hemiola
