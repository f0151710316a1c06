// Infers from a sample of tabular data which column is the label and how the others are encoded.
//
// For a linear model, a number is interpolated between a few knots: 27 becomes 0.3 of the feature
// "age 20" and 0.7 of "age 30". This is robust to long tails and missing values. Values beyond the
// knots are clamped. A date becomes up to four numbers: days since 1970, month, weekday and hour.
// Categories are one-hot, free text has a feature per word, and ids and names are left out.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "data/files/cells.h"
#include "data/files/columns.h"
#include "data/tabular/examples.h"
#include "data/tabular/table_files.h"
#include "hemiola/unstable/io/dictionary.h"

namespace hemiola {

// Only `linear` uses knots. `plain` is a linear model with one weight per numeric column and no
// Kind::code. `net` distinguishes up to kMaxClasses classes, and the others two.
enum class TableUse : uint8_t { linear, net, plain };
constexpr size_t kMaxClasses = 256;

struct NumericEncoding {
  std::string name;          // "age"; for a component of the date "born", "born weekday"
  std::vector<float> knots;  // ascending; empty: the number is taken as it is
  // The knots' features are numbered from here, followed by one for a missing value.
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
  DateOrder order = DateOrder::year_first;
  std::vector<NumericEncoding> encodings;  // one for a number; one per component for a date

  // Writes one value per encoding, or returns false. REQUIRES: there are encodings.
  bool read(std::string_view text, float* values) const;
  // An entry of ExamplesForm::columns.
  std::string form() const;
};

struct TablePlan {
  // Describes the first file.
  Columns file;
  std::vector<TableColumn> columns;
  size_t label = 0;  // the index of the label in `columns`
  size_t lines = 0;  // the number of lines from which the sample was drawn
  // The number of distinct labels. For numeric labels it is 0, unless there are exactly two.
  size_t classes = 0;
  bool lines_repeat = false;  // over half of the sampled lines duplicate an earlier one
  // The features of numbers and dates come first, before those of categories and text.
  uint32_t numeric_features = 0;
  // The names of the columns that are not used, for messages: "id, name".
  std::string left_out;

  // Tells the user what is predicted from what, such as "price from the other 8 columns".
  std::string text() const;
};

// The only role is "label". data.columns also accepts kIgnored, a list of columns to leave out.
std::span<const ColumnRole> table_roles();
constexpr const char* kIgnored = "ignore";

// `asked` is the setting data.columns. Throws Error if no column can be the label.
TablePlan plan_table(const TableSample& sample, const ColumnNames& asked, const std::string& path,
                     TableUse use = TableUse::linear);
// `path` may be a list (see listed_files()).
TablePlan plan_table(const std::string& path, const ColumnNames& asked, TableUse use);

// Throws Error if the model was saved by an incompatible version.
TablePlan plan_from_saved_model(const ExamplesForm& form, const Dictionary& features, TableUse use);

// Makes `plan` use the knots in an earlier run's feature names. On each side of their range, the
// plan keeps its own knots if there are at least two.
void reuse_encoding(const Dictionary& features, TablePlan& plan);

}  // namespace hemiola
