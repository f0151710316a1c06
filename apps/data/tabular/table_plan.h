// Infers from a sample of a table of input data, such as a CSV file, which column is the label
// and how each other column is encoded as features. The result is called a *plan*.
//
// For a linear model, a numeric column is encoded by interpolating between a few fixed values,
// called *knots*: 27 becomes 0.3 of the feature "age 20" and 0.7 of "age 30". The model thus learns
// a piecewise linear function, which is robust to long tails and missing values. Values beyond the
// last knot are clamped. A neural network uses no knots, so each number is a single feature. A date
// becomes up to four numbers: the days since 1970, the month, the day of the week and the hour.
//
// Columns that only identify their lines, such as ids and names, are left out. Any other column is
// categorical, and each distinct value gets a feature of its own (one-hot encoding). Such a value
// (Kind::category) may have several words, as "New York" does. A column of free text (Kind::text)
// is instead split into its words, with one feature for each.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "data/files/cells.h"
#include "data/files/columns.h"
#include "data/tabular/examples.h"
#include "data/tabular/table_files.h"
#include "hemiola/io/dictionary.h"

namespace hemiola {

// The kind of model that the table is encoded for. A neural network (`net`) distinguishes up to
// kMaxClasses classes, and a linear model distinguishes two. `linear` uses knots, whereas `plain`
// is a linear model with a single weight per numeric column. With `plain`, no column becomes a
// Kind::code.
enum class TableUse : uint8_t { linear, net, plain };
constexpr size_t kMaxClasses = 256;

// The encoding of one numeric quantity as features.
struct NumericEncoding {
  std::string name;          // "age"; for a component of the date "born", "born weekday"
  std::vector<float> knots;  // ascending; empty: the number is taken as it is
  // Each knot has a feature, and one more feature stands for a missing value. They are numbered
  // consecutively in this order, beginning with `first`.
  uint32_t first = 0;
  // Whether the quantity is the days since 1970. The features' names then show the knots as dates.
  bool days = false;

  uint32_t features() const { return static_cast<uint32_t>(knots.size()) + 1; }
  // For example "age 20" or "age missing"; for a neural network just "age".
  std::string feature_name(uint32_t feature) const;
};

struct TableColumn {
  // A `code`, such as the number of a shop, is encoded both as a number and as a category.
  enum class Kind : uint8_t { label, left_out, number, code, date, category, text };
  static constexpr size_t kMaxEncodings = 4;

  std::string name;  // from the header, or else the column number from 1
  Kind kind = Kind::category;
  // For a date: the order in which year, month and day are written.
  DateOrder order = DateOrder::year_first;
  std::vector<NumericEncoding> encodings;  // one for a number; one per component for a date

  // Parses the text of one cell into `values`, one number per encoding, and returns false if the
  // text is invalid. REQUIRES: there are encodings.
  bool read(std::string_view text, float* values) const;
  // The text by which a saved model describes the column: its name and kind, separated by a tab
  // character, as in "age\tnumber".
  std::string form() const;
};

struct TablePlan {
  // The first file's separator and quoting, the line number of its header, and its number of
  // columns.
  Columns file;
  std::vector<TableColumn> columns;
  size_t label = 0;  // the index of the label in `columns`
  size_t lines = 0;  // the number of lines from which the sample was drawn
  // The number of distinct labels. For numeric labels it is 0, unless there are exactly two.
  size_t classes = 0;
  bool lines_repeat = false;  // over half of the sampled lines duplicate an earlier one
  // The number of features that encode numbers and dates. They are numbered from 0, and the
  // features of categorical values and text follow them.
  uint32_t numeric_features = 0;
  // The names of the columns that are not used, for messages: "id, name".
  std::string left_out;

  // Tells the user what is predicted from what, such as "price from the other 8 columns".
  std::string text() const;
};

// With the setting data.columns, the user says which column has which role, as in
// data.columns.label = "price". This function returns the possible roles; for a table there is only
// "label". The setting also accepts the key kIgnored, with a list of columns to leave out.
std::span<const ColumnRole> table_roles();
constexpr const char* kIgnored = "ignore";

// `asked` is the setting data.columns, and `path` names the table in errors. Throws Error if no
// column can be the label.
TablePlan plan_table(const TableSample& sample, const ColumnNames& asked, const std::string& path,
                     TableUse use = TableUse::linear);
// The same for the table in the files that `path` lists (see listed_files() in files/source.h).
TablePlan plan_table(const std::string& path, const ColumnNames& asked, TableUse use);

// Reconstructs the plan of an earlier training run from the descriptions of the columns (`form`)
// and the feature names that were saved with its model. Throws Error if they were saved by an
// incompatible earlier version of this program.
TablePlan plan_from_saved_model(const ExamplesForm& form, const Dictionary& features, TableUse use);

// Makes `plan` use the knots of an earlier run. `features` has that run's feature names, which
// contain the knots. The plan also keeps its own knots below the range of the earlier ones if there
// are at least two, and likewise those above it.
void reuse_encoding(const Dictionary& features, TablePlan& plan);

}  // namespace hemiola
