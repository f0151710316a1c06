// The name, shape and initial values of a table. A row holds the model's values, optionally
// followed by the optimiser's state, so that both move together. All nodes declare the same tables.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "hemiola/core/row_optimizer.h"
#include "hemiola/core/types.h"

namespace hemiola {

// Initial values are a pure function of the spec, the key and the column, so none has to be sent.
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
  // By default, updates are added. With an optimizer, the columns after the values are its state,
  // and workers must use Table::push() instead of writing to the rows.
  RowOptimizer optimizer = {};

  bool sparse() const { return rows == 0; }
  uint32_t values() const { return value_columns == 0 ? row_length : value_columns; }
};

// Divides the rows first .. first + rows - 1 into partitions, which move as a whole under "rotate".
// Row first + i belongs to partition i % count.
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
