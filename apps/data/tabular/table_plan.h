// What the columns of a table are: one is the label, the others become features.
//
// A column of numbers has knots. For a linear model a number is a share of the two knots beside it:
// 27 is 0.3 of "age 20" and 0.7 of "age 30". So the model learns a curve of straight pieces, and
// neither long tails nor missing values do harm. Beyond the last knot a number counts as that knot.
// A date is up to four numbers: the day, the month, the day of the week, the hour. A net takes
// numbers as they are. Anything else is a word, and each word is a feature; of long texts each of
// their words is.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "data/files/cells.h"
#include "data/files/columns.h"
#include "data/tabular/examples.h"
#include "hemiola/io/dictionary.h"

namespace hemiola {

// Who learns from a table. A net tells up to kMostClasses classes, a linear model two.
// plain: a linear model with one weight for a number, which has no knots and is never a code.
enum class TableUse : uint8_t { linear, net, plain };
constexpr size_t kMostClasses = 256;

// A number of each line, and what a model learns of it.
struct Scale {
  std::string name;          // "age", "born weekday"
  std::vector<float> knots;  // ascending; empty: the number is taken as it is
  uint32_t first = 0;        // the feature of the first knot; a missing number's is behind the last
  bool days = false;         // knots are called by their dates

  uint32_t features() const { return static_cast<uint32_t>(knots.size()) + 1; }
  // "age 20", "age missing"; of a net "age".
  std::string feature_name(uint32_t feature) const;
};

struct TableColumn {
  // code: a number that is a word too, such as the number of a shop.
  enum class Kind : uint8_t { label, left_out, number, code, date, word, text };
  static constexpr size_t kMostScales = 4;

  std::string name;  // of the heading, else the number from 1
  Kind kind = Kind::word;
  DateOrder order = DateOrder::year_first;
  std::vector<Scale> scales;  // of numbers one, of dates one for each part

  // By scale; false: the text is none. REQUIRES: there are scales.
  bool read(std::string_view text, float* values) const;
  // "age TAB number": how a model keeps it.
  std::string form() const;
};

struct TablePlan {
  Columns file;  // form, heading and count
  std::vector<TableColumn> columns;
  size_t label = 0;
  size_t lines = 0;           // of the head that was looked at
  size_t classes = 0;         // different labels, if they are words or only two numbers; else 0
  bool lines_repeat = false;  // most lines occur more than once
  uint32_t numbers = 0;       // features of all scales; words come behind them
  std::string left_out;       // "id, name"

  // "price of 8 columns": for people.
  std::string text() const;
};

// What data.columns may name, beside a list of columns to ignore.
std::span<const ColumnRole> table_roles();
constexpr const char* kIgnored = "ignore";

// So much of a file is looked at.
constexpr size_t kTableHead = 8 << 20;

// `head`: the begin of the file, whole lines. Throws Error if no column can be the label.
TablePlan plan_table(std::string_view head, const ColumnNames& asked, const std::string& path,
                     TableUse use = TableUse::linear);
TablePlan plan_table(const std::string& path, const ColumnNames& asked, TableUse use);

// The plan for a table that was read before, from the names of its features and its columns. Throws
// Error if an older version read it.
TablePlan planned_before(const ExamplesForm& form, const Dictionary& features, TableUse use);

// Reads numbers as a run before did, whose features these are.
void keep_scales(const Dictionary& features, TablePlan& plan);

}  // namespace hemiola
