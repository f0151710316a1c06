// Decides which columns of a delimited file hold the fields that a loader needs. The setting
// data.columns takes precedence, then conventional names in the header, then the order of columns.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "data/files/records.h"

namespace hemiola {

// A field that a loader needs, such as "user" or "rating".
struct ColumnRole {
  std::string_view name;
  // Normalised column names in order of preference, separated by spaces. A leading `*` matches any
  // prefix.
  std::string_view usual_names;
  bool number = false;  // its values are numeric
  bool needed = true;   // false if a file may lack this column
};

// A column of a file: its name in the first line, or its number from 1.
struct ColumnName {
  std::string text;

  const std::string& name() const { return text; }
  bool operator==(const ColumnName&) const = default;
};
using ColumnNames = std::map<std::string, ColumnName>;  // by role

struct Columns {
  static constexpr size_t kNone = SIZE_MAX;

  RecordForm form;
  uint64_t header_line = 0;       // counted from 1; 0 if there is no header
  size_t count = 0;               // the number of columns in the first record
  std::vector<size_t> positions;  // the column index of each role, or kNone if it is absent
  // Each role's name in the header, or else its own name. It is empty if expected() omits the role.
  std::vector<std::string> names;
  bool by_name = false;  // data.columns or header names identified all required columns
  // The header, of this file or an earlier one, from which `positions` and `names` come, if any.
  std::vector<std::string> header;

  // The value of data.columns that selects this role's column. REQUIRES: the file has that column.
  std::string selector_of(size_t role) const;
  // Shows the form of a valid line in error messages, such as "user_id,isbn,stars".
  std::string expected() const;
};

// Throws Error if `asked`, the setting data.columns, names a column that the file does not have.
//
// `earlier` describes the previous file of the data set. If that had a header, a column of the same
// name keeps its role, and a file with equally many columns and no header has the same order.
// `header_is_certain` is for JSON Lines, whose keys become the first line.
Columns find_columns(std::string_view head, std::span<const ColumnRole> roles,
                     const ColumnNames& asked, const std::string& path,
                     const Columns* earlier = nullptr, bool header_is_certain = false);

// Also skips a byte order mark. Sets `lines` to the number of skipped lines.
std::string_view skip_header(std::string_view file_begin, const Columns& columns, uint64_t& lines);

// Finds the separator that splits the largest number of the first 100 lines of `head` into at least
// `max_wanted` columns. If none achieves that for half of them, it tries fewer columns, down to
// `least_wanted`. Spaces are tried as a separator only after that.
RecordForm find_form(std::string_view head, size_t max_wanted, size_t least_wanted);

// Keeps ASCII letters and digits, in lower case and without a final "id": "User-ID" becomes "user".
std::string normalised_column_name(std::string_view name);

bool is_time_name(std::string_view name);

// `words` has the form of ColumnRole::usual_names. Returns Columns::kNone if nothing matches.
size_t position_by_usual_name(const std::vector<std::string>& header, std::string_view words);

// `column` is the value of data.columns.ROLE. Throws Error if it is none of the `count` columns.
size_t position_of_selected_column(const std::string& role, const std::string& column,
                                   const std::vector<std::string>& header, size_t count,
                                   const std::string& path);

// Whether the whole text is a finite number.
bool is_number(std::string_view text);

// Skips comments, which start with `#` or `%` followed by a blank, `#`, `%` or nothing. So
// `#1,text` is a record.
bool next_record(RecordReader& reader);

// Whether `first` has a value, numeric or not, in a column in which the next 100 records have only
// numbers, and at least one. Missing values are ignored.
bool has_word_above_numbers(const std::vector<std::string>& first, RecordReader& following);

}  // namespace hemiola
