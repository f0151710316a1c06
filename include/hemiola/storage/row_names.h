// What the rows of a job's tables stand for, whatever the order in which its data are read.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/core/table_spec.h"

namespace hemiola {

// The name of a row; the function is empty when the table's rows have only numbers. Among named
// rows one without a name (the inverse of a relation) has the empty one. A name holds until the
// next call.
using RowNames = std::function<std::string_view(uint32_t row)>;

// Rows of one kind stand together: first the users, then the items.
struct RowKind {
  // "user". Empty: these are more rows for the things of the kind before, in the same order.
  std::string name;
  uint32_t rows = 0;

  bool operator==(const RowKind&) const = default;
};

// A table of a job, and which rows it has.
struct JobTable {
  TableSpec spec;
  std::vector<RowKind> kinds;  // empty: rows do not depend on the data
  RowNames names;
};

// A job's data, as a checkpoint remembers them.
struct JobData {
  std::vector<JobTable> tables;
  uint64_t examples = 0;  // digest of the examples; 0: unknown
};

}  // namespace hemiola
