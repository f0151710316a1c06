// Row numbers depend on the order and the content of the training data, so the same user or word
// may have another row in the next run. To resume on changed data, and to let people query a model,
// tables (the model's parameter matrices) therefore carry the names of their rows. The types here
// describe those names.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/core/table_spec.h"

namespace hemiola {

// Returns the name of a row, which stays valid until the next call. The std::function is empty if
// the table's rows are only numbered. Names must differ from each other and contain no newline, but
// individual rows may have empty names. For example, a knowledge graph model may have a second,
// unnamed row for the inverse of each relation.
using RowNames = std::function<std::string_view(uint32_t row)>;

// A contiguous range of rows that stand for the same kind of thing. For example, a table may hold
// all users and then all items.
struct RowKind {
  // For example "user". An empty name means that the range has a second row for each thing in the
  // previous range, in the same order.
  std::string name;
  uint32_t rows = 0;

  bool operator==(const RowKind&) const = default;
};

// A table together with the meaning of its rows.
struct JobTable {
  TableSpec spec;              // the table's name, shape and initial values
  std::vector<RowKind> kinds;  // empty if the number and order of rows do not depend on the data
  RowNames names;
  // In an exact table (TableShape::exact), every update counts once even if work is repeated after
  // a failure. Each row then ends with `stamp_columns` floats, the *stamps*, that record which
  // updates of each worker it contains. `stamp_columns` depends on the number of workers, and may
  // be zero.
  //
  // A table that limits its growth, by creating rows only for ids that are updated repeatedly or by
  // removing unused rows, ends each row with one float for its age. That float is not a stamp, but
  // `stamp_columns` counts it, so `stamp_columns` can be nonzero although `exact` is false.
  bool exact = false;
  uint32_t stamp_columns = 0;
  // A program can have an array of its own averaged among the workers (Run::replica()), which is
  // saved as a table. This is the length of that array, or 0 for an ordinary table.
  uint64_t replica_values = 0;
};

// What a checkpoint records about the job's data, in order to detect changes on resume.
struct JobData {
  std::vector<JobTable> tables;
  uint64_t examples = 0;  // a hash of the training examples, or 0 if it is unknown
};

}  // namespace hemiola
