// Reads labelled examples from tabular data, such as a CSV file. In this folder, "table" means such
// data. table_plan.h describes how columns become features.
#pragma once

#include <string>
#include <vector>

#include "data/tabular/examples.h"
#include "data/tabular/table_plan.h"

namespace hemiola {

struct TableFileOptions {
  ColumnNames columns;
  bool skip_bad = false;
  TableUse use = TableUse::linear;
  // The label becomes -1 or +1 for linear models, and the class's index for neural networks.
  bool classify = true;
  // Without a test file, about this fraction of the examples is held out for evaluation.
  double hold_out = 0;
  // The feature names of the model that training continues, if any, so that its knots are reused.
  const Dictionary* previous_features = nullptr;
  // Only read_table_to_score() sets this.
  bool to_score = false;
};

// `into` must be empty, and `test` is optional and adds no features. Features have names such as
// "age 20" (a knot), "job=painter" (a category) and "review:good" (a word). Without knots, a
// missing number is NaN. For a neural network, this returns the class names by index. Throws Error.
std::vector<std::string> read_table(const std::string& train, const std::string& test,
                                    const TableFileOptions& options, const Runner& run,
                                    NamedExamples& into);

// Fills `into.test`, and returns whether the file has a header, which may reorder the columns. On
// entry, `into` holds the model's `names` and `form`. A missing label becomes NaN, and
// `into.description_suffix` reports what the model cannot use. Pass `classes` for a neural network,
// and `use` for other models.
bool read_table_to_score(const std::string& path, const Runner& run, NamedExamples& into,
                         const std::vector<std::string>& classes = {},
                         TableUse use = TableUse::linear);

}  // namespace hemiola
