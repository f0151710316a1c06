// Reads examples from a table, such as a CSV file, in which each line has a label and numeric or
// categorical columns. This is input data, and unrelated to the matrices of model parameters that
// Hemiola also calls tables. files/records.h describes the file formats, and table_plan.h how
// columns become features.
#pragma once

#include <string>
#include <vector>

#include "data/tabular/examples.h"
#include "data/tabular/table_plan.h"

namespace hemiola {

struct TableFileOptions {
  // The setting data.columns, which maps a role, such as the label, to the column that has it.
  ColumnNames columns;
  // If true, malformed lines are skipped and counted. If false, they cause an error.
  bool skip_bad = false;
  TableUse use = TableUse::linear;  // the kind of model for which the columns are encoded
  // If true, the label is a class. It becomes -1 or +1 for linear models, and the class's index for
  // neural networks. If false, the label is a number.
  bool classify = true;
  // Without a test file, about this fraction of the examples is held out for evaluation.
  double hold_out = 0;
  // When training continues from an earlier model: its feature names, so that numeric columns are
  // encoded with the same knots. Otherwise null. Knots are a column's distinct values or quantiles;
  // each is a feature, and a number is split between the two nearest ones, so that the age 27 gives
  // the feature "age 20" the value 0.3 and "age 30" the value 0.7 (table_plan.h).
  const Dictionary* previous_features = nullptr;
  // The file is read in order to *score* it, that is, to compute a saved model's predictions. Only
  // read_table_to_score() sets this.
  bool to_score = false;
};

// Fills `into`, which must be empty, from a training file and an optional test file. `run` executes
// the parsing of the files' chunks, possibly on several threads. The resulting features have names
// such as "age 20" (a knot), "job=painter" (a category) and "review:good" (a word in a column of
// free text); see table_plan.h. Categories and words that occur only in `test` do not become
// features. Only TableUse::linear has knots; otherwise a numeric column is a single feature, "age",
// whose value is NaN where it is missing. For a neural network the function returns the class
// names, in the order of their indices. Throws Error, naming the file and line.
std::vector<std::string> read_table(const std::string& train, const std::string& test,
                                    const TableFileOptions& options, const Runner& run,
                                    NamedExamples& into);

// Reads a file to be scored into `into.test`. On entry, `into` holds the model's feature names and
// the description of its training table's columns (ExamplesForm). If the file has a header line
// that names the columns, they may be in a different order. A missing label becomes NaN.
// `into.description_suffix`, a text for the user, reports the values and labels that the model
// cannot use. Pass the class names (`classes`) for a neural network, and the kind of model
// (`use`) for other models. Returns whether the file has a header.
bool read_table_to_score(const std::string& path, const Runner& run, NamedExamples& into,
                         const std::vector<std::string>& classes = {},
                         TableUse use = TableUse::linear);

}  // namespace hemiola
