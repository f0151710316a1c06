// The names of a table's rows. Row numbers depend on the training data, so names are needed to
// resume on changed data and to query a model.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/core/table_spec.h"

namespace hemiola {

// Returns the name of a row, which stays valid until the next call. The function is empty if the
// rows are only numbered. Names contain no newline, and must differ unless they are empty.
using RowNames = std::function<std::string_view(uint32_t row)>;

// A contiguous range of rows that stand for the same kind of thing, such as users.
struct RowKind {
  // For example "user". An empty name means that the range has a second row for each thing in the
  // previous range, in the same order.
  std::string name;
  uint32_t rows = 0;

  bool operator==(const RowKind&) const = default;
};

// A table together with the meaning of its rows.
struct JobTable {
  TableSpec spec;
  std::vector<RowKind> kinds;  // empty if the number and order of rows do not depend on the data
  RowNames names;
  // With TableShape::exactly_once, each row ends with *stamps*, floats that record which updates of
  // each worker it contains. Their number depends on the number of workers, and may be zero.
  // `stamp_columns` also counts the float for the row's age in a table that limits its growth, so
  // it can be nonzero although `exactly_once` is false.
  bool exactly_once = false;
  uint32_t stamp_columns = 0;
  // The length of the Run::replica() that this table stores, or 0 for an ordinary table.
  uint64_t replica_values = 0;
};

// What a checkpoint records about the job's data, in order to detect changes on resume.
struct JobData {
  std::vector<JobTable> tables;
  uint64_t examples = 0;  // a hash of the training examples, or 0 if it is unknown
};

}  // namespace hemiola
