// Parses one chunk, or *part*, of a table of input data, such as a CSV file, into sparse examples.
// Chunks consist of whole lines and are parsed in parallel.
#pragma once

#include <cstdint>
#include <limits>
#include <string_view>
#include <vector>

#include "data/tabular/table.h"

namespace hemiola {

// Stands for a missing value.
constexpr float kMissingValue = std::numeric_limits<float>::quiet_NaN();

// How all lines of a file are read.
struct TableForm {
  const TablePlan& plan;  // how each column becomes features
  const TableFileOptions& options;
  TableLayout layout;       // where the file has the columns of the plan
  const Dictionary& names;  // of the features that exist before this chunk is parsed
  bool is_training_file;    // other files add no features, and are matched against `names`
};

// The examples of one chunk, one for each row, in compressed sparse row form. The base class counts
// the chunk's lines and holds any parse error. A "word" is a categorical value or a word of a text
// column, and each word has a feature of its own.
struct TablePart : PartLines {
  // The feature numbers of all rows, unsorted within a row. A file of test data adds no features,
  // so its new words are dropped (marked as Dictionary::kNone) when the chunk is appended to the
  // data set.
  std::vector<uint32_t> index;
  std::vector<float> value;  // of these features
  std::vector<size_t> end;   // by row: where its features end
  std::vector<float> label;  // by row; in classification, the label's id in `classes`
  // These assign ids, which are valid only in this chunk, to its new words (those that are not in
  // TableForm::names) and to its class labels.
  Dictionary words, classes;
  // The positions in `index` that hold the id of a new word instead of a feature number.
  std::vector<size_t> new_word_positions;
  std::vector<uint64_t> class_lines;  // by class: its first line in this chunk, counted from 1
  // By row: a hash of its text, which decides whether the example is held out for testing. If most
  // lines occur more than once (TablePlan::lines_repeat), the row's number decides instead. Empty
  // if no examples are held out.
  std::vector<uint64_t> content;
  // The number of cells in columns of numbers or dates that could not be parsed, although they are
  // not marked as missing, and the first of them in the form "column=text".
  uint64_t unreadable = 0;
  std::string first_unreadable;
  // A number may be encoded by interpolating between a few fixed values, each of which has a
  // feature (table_plan.h). At the index of the first such feature, this counts the numbers that
  // lie outside the range of those values.
  std::vector<uint64_t> clamped;

  void clear() {
    index.clear(), value.clear(), end.clear(), label.clear(), words.clear(), classes.clear();
    new_word_positions.clear(), class_lines.clear(), content.clear();
    unreadable = 0;
    first_unreadable.clear();
    static_cast<PartLines&>(*this) = {};
  }
};

// Parses `text` into `part`. `file_begin` says that it is the file's first chunk, so the text may
// start with a byte order mark and a header. Thread-safe.
void parse_table(std::string_view text, bool file_begin, const TableForm& form, TablePart& part);

}  // namespace hemiola
