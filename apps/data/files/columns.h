// Decides which columns of a delimited file, such as a CSV file, hold the fields that a loader of
// training data needs. The user's choice in the setting data.columns takes precedence, then
// conventional names in the header line, and finally the order of the columns.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "data/files/records.h"

namespace hemiola {

// A *role* is a field that a loader needs, such as "user" or "rating".
struct ColumnRole {
  std::string_view name;
  // Conventional column names for it, separated by spaces, in order of preference, in lower case
  // and without a final "id". So `user` also matches User-ID. A leading `*` matches any prefix, as
  // in `*score`.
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

// How a file is delimited, and which of its columns holds each role.
struct Columns {
  static constexpr size_t kNone = SIZE_MAX;

  // How a line is split into columns, for example by which separator.
  RecordForm form;
  uint64_t header_line = 0;       // counted from 1; 0 if there is no header
  size_t count = 0;               // the number of columns in the first record (line)
  std::vector<size_t> positions;  // the column index of each role, or kNone if it is absent
  // For each role, its name in the header or else the role's name. It is empty if expected() should
  // omit the role, as for "rating" when the data are only clicks (pairs of user and item).
  std::vector<std::string> names;
  bool by_name = false;  // data.columns or header names identified all required columns
  // The names in the header from which `positions` and `names` come, which is that of this file or
  // of an earlier one. It is empty if there is no such header.
  std::vector<std::string> header;

  // What the user would write in data.columns to select the column of this role: its name, or its
  // number from 1 if the file has no header.
  // REQUIRES: the file has such a column.
  std::string selector_of(size_t role) const;
  // Shows the form of a valid line in error messages, such as "user_id,isbn,stars".
  std::string expected() const;
};

// Finds the column of each role. `head` is the beginning of the file, `asked` is the setting
// data.columns, and `path` is used in errors. Throws Error if data.columns names a column that the
// file does not have.
//
// `earlier` gives the columns of the previous file of the same data set, if there is one. If they
// come from a header, a column of the same name keeps its role and takes no other, and a file
// without a header that has equally many columns is taken to have them in the same order. Such a
// further file may be the continuation of the previous one, so its first line is not taken for a
// header merely because its values do not recur in later lines.
//
// `header_is_certain` says that the first line is known to be a header, as it is for JSON Lines,
// which are read as a CSV file with the keys in its first line.
Columns find_columns(std::string_view head, std::span<const ColumnRole> roles,
                     const ColumnNames& asked, const std::string& path,
                     const Columns* earlier = nullptr, bool header_is_certain = false);

// Returns the text after the byte order mark and the header, if there are any. `lines` is set to
// the number of lines that were skipped.
std::string_view skip_header(std::string_view file_begin, const Columns& columns, uint64_t& lines);

// Finds the separator that splits the largest number of the first 100 lines of `head` into at least
// `max_wanted` columns. If none achieves that for half of them, it tries fewer columns, down to
// `least_wanted`. Spaces are tried as a separator only after that.
RecordForm find_form(std::string_view head, size_t max_wanted, size_t least_wanted);

// Returns the name's ASCII letters and digits in lower case and without a final "id", so that
// "User-ID" becomes "user".
std::string normalised_column_name(std::string_view name);

// Whether the name denotes a time, as `timestamp` and `order_date` do.
bool is_time_name(std::string_view name);

// Returns the index of the column whose name in the `header` matches `words` (a list
// of names as in ColumnRole::usual_names), or Columns::kNone.
size_t position_by_usual_name(const std::vector<std::string>& header, std::string_view words);

// Returns the index of the column that data.columns.ROLE selects by name or by number. `column` is
// the value of that setting, and `count` is the number of columns in the file. Throws Error if
// there is no such column.
size_t position_of_selected_column(const std::string& role, const std::string& column,
                                   const std::vector<std::string>& header, size_t count,
                                   const std::string& path);

// Whether the whole text is a finite number.
bool is_number(std::string_view text);

// Advances to the next record (line) that is not a comment, and returns false at the end. A comment
// starts with `#` or `%`, followed by a space, a tab, `#`, `%` or nothing, so `#1,text` is not one.
bool next_record(RecordReader& reader);

// Whether the record `first` has a value in some column in which the next 100 records have only
// numbers, and at least one. Missing values, such as "" and "NA", are ignored. The function does
// not check that the value in `first` is not a number itself.
bool has_word_above_numbers(const std::vector<std::string>& first, RecordReader& following);

}  // namespace hemiola
