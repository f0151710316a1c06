// Examples from a table: a text line for each, with a label and columns of numbers and words
// (files/records.h has the forms of files, table_plan.h what becomes of the columns).
#pragma once

#include <string>
#include <vector>

#include "data/tabular/examples.h"
#include "data/tabular/table_plan.h"

namespace hemiola {

struct TableFileOptions {
  ColumnNames columns;  // of "label"
  // Lines that cannot be read are counted instead of being an error.
  bool skip_bad = false;
  TableUse use = TableUse::linear;
  // true: the label is one of some words or numbers. For linear models it becomes -1 or +1, for
  // nets the number of its class, from 0. false: it is a number.
  bool classify = true;
  // Without a test file, about this share of the examples is held out.
  double hold_out = 0;
  // The features of the run that goes on: numbers are read as they were then. May be unset.
  const Dictionary* before = nullptr;
  // Only for read_table_to_score().
  bool to_score = false;
};

// Fills an empty set from a file to train on, and one to test on; `test` may be empty. Features are
// called "age 20", "job=painter", "review:good" (table_plan.h). Words that only `test` has are no
// features. Without knots a column of numbers is one feature, "age", whose value is NaN where it is
// missing. Returns the names of a net's classes, in order. Throws Error with file and line.
std::vector<std::string> read_table(const std::string& train, const std::string& test,
                                    const TableFileOptions& options, const Runner& run,
                                    NamedExamples& into);

// For a file that a model shall score: fills `into.test`. `into` has the names of the model's
// features, and the form of the table that it was trained on. Columns may be in another order if
// they have names, and the label may be missing: then it is NaN. `into.about` says how many words
// the model does not know. `classes`: those of a net; `use`: of another model. Returns whether the
// columns have names.
bool read_table_to_score(const std::string& path, const Runner& run, NamedExamples& into,
                         const std::vector<std::string>& classes = {},
                         TableUse use = TableUse::linear);

}  // namespace hemiola
