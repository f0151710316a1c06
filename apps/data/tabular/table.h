// Reads examples from a table, such as a CSV file, in which each line has a label and numeric or
// categorical columns. This is input data, and unrelated to the engine's tables of parameters.
// files/records.h describes the file formats, and table_plan.h how columns become features.
#pragma once

#include <string>
#include <vector>

#include "data/tabular/examples.h"
#include "data/tabular/table_plan.h"

namespace hemiola {

struct TableFileOptions {
  ColumnNames columns;  // the setting data.columns, which may name the label's column
  // Lines that cannot be read are counted instead of being an error.
  bool skip_bad = false;
  TableUse use = TableUse::linear;  // the kind of model for which the columns are encoded
  // If true, the label is a class. It becomes -1 or +1 for linear models, and the class's index for
  // neural networks. If false, the label is a number.
  bool classify = true;
  // Without a test file, about this share of the examples is held out.
  double hold_out = 0;
  // When training continues from an earlier model: its feature names, so that numeric columns are
  // encoded with the same knots. Otherwise null. Knots are chosen values of a column; each is a
  // feature, and a number is interpolated between them (table_plan.h).
  const Dictionary* before = nullptr;
  // The file is read for predictions with a saved model. Only read_table_to_score() sets this.
  bool to_score = false;
};

// Fills `into`, which must be empty, from a training file and an optional test file. `run` runs
// tasks, possibly in parallel. Features have names such as "age 20", "job=painter" and
// "review:good" (table_plan.h). Words that occur only in `test` do not become features. A numeric
// column without knots is a single feature, "age", whose value is NaN where it is missing. For a
// neural network it returns the class names, in order. Throws Error, naming the file and line.
std::vector<std::string> read_table(const std::string& train, const std::string& test,
                                    const TableFileOptions& options, const Runner& run,
                                    NamedExamples& into);

// Reads a file to be scored into `into.test`. On entry, `into` holds the model's feature names and
// the description of its training table's columns (ExamplesForm). Named columns may be in a
// different order, and a missing label becomes NaN. `into.about` reports how many words the model
// does not know. Pass `classes` for a neural network and `use` for other models. Returns whether
// the file has a header.
bool read_table_to_score(const std::string& path, const Runner& run, NamedExamples& into,
                         const std::vector<std::string>& classes = {},
                         TableUse use = TableUse::linear);

}  // namespace hemiola
