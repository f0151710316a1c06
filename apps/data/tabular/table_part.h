// Parses one chunk of tabular data into sparse examples.
#pragma once

#include <cstdint>
#include <limits>
#include <string_view>
#include <vector>

#include "data/tabular/table.h"

namespace hemiola {

constexpr float kMissingValue = std::numeric_limits<float>::quiet_NaN();

struct TableForm {
  const TablePlan& plan;
  const TableFileOptions& options;
  TableLayout layout;
  const Dictionary& names;  // of the features that exist before this chunk is parsed
  bool is_training_file;    // other files add no features, and are matched against `names`
};

// The examples in CSR form. A "word" is a categorical value or a word of a text column.
struct TablePart : PartLines {
  // Unsorted within a row. A test file's new words become Dictionary::kNone when it is appended.
  std::vector<uint32_t> index;
  std::vector<float> value;
  std::vector<size_t> end;   // by row: where its features end
  std::vector<float> label;  // by row; in classification, the label's id in `classes`
  // The ids are valid only in this chunk. `words` has those that are not in TableForm::names.
  Dictionary words, classes;
  // The positions in `index` that hold the id of a new word instead of a feature number.
  std::vector<size_t> new_word_positions;
  std::vector<uint64_t> class_lines;  // by class: its first line in this chunk, counted from 1
  // By row: a hash of its text for is_held_out(). It is empty if nothing is held out.
  std::vector<uint64_t> content;
  // The numbers and dates that are neither valid nor missing, and the first one as "column=text".
  uint64_t unreadable = 0;
  std::string first_unreadable;
  // At NumericEncoding::first, this counts the numbers outside the range of the knots.
  std::vector<uint64_t> clamped;

  void clear() {
    index.clear(), value.clear(), end.clear(), label.clear(), words.clear(), classes.clear();
    new_word_positions.clear(), class_lines.clear(), content.clear();
    unreadable = 0;
    first_unreadable.clear();
    static_cast<PartLines&>(*this) = {};
  }
};

// With `file_begin`, the text may start with a byte order mark and a header. Thread-safe.
void parse_table(std::string_view text, bool file_begin, const TableForm& form, TablePart& part);

}  // namespace hemiola
