// What a table is: name, shape, and the values that its rows start with.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "hemiola/core/types.h"

namespace hemiola {

// Initial values are a pure function of (seed, table, key, column), so no node sends them. The
// first `value_columns` columns get the distribution, the others (optimiser state) get `state`.
struct Initialiser {
  enum class Kind : uint8_t { constant, uniform, normal, given };

  Kind kind = Kind::constant;
  float a = 0;      // constant: the value; uniform: low; normal: mean
  float b = 0;      // uniform: high; normal: standard deviation
  float state = 0;  // for the columns after the first value_columns
  uint64_t seed = 0;
  const float* given = nullptr;  // value_columns for each row, the same on all nodes; not owned
};

enum class Access : uint8_t { read, write };

struct TableSpec {
  std::string name;
  uint32_t rows = 0;
  uint32_t row_length = 0;     // floats in a row, optimiser state included
  uint32_t value_columns = 0;  // how many of them belong to the model; 0: all
  Initialiser init;

  uint32_t values() const { return value_columns == 0 ? row_length : value_columns; }
};

// The rows of a table from `first` on, dealt to `count` pieces in turn.
struct RowPartitions {
  std::string name;  // "users"
  uint32_t first = 0, rows = 0, count = 1;

  uint32_t rows_in(uint32_t piece) const { return (rows - piece + count - 1) / count; }
};

// Floats from one row to the next: padded to cache lines where that is cheap.
uint32_t row_stride(uint32_t row_length);

// Writes the initial value of a row: row_length floats.
void initialise_row(const TableSpec& spec, Key key, std::span<float> row);

// True if all initial values are zero: zeroed memory need not be written.
bool starts_as_zeros(const TableSpec& spec);

}  // namespace hemiola
