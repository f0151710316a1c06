// Which columns of a file hold what a reader needs: those that data.columns names, else those of
// usual names, else the first ones in order.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "data/files/records.h"

namespace hemiola {

// What a column can hold: "user", "rating".
struct ColumnRole {
  std::string_view name;
  // Words for it, the best first, in lower case and without "id": `user` stands for User-ID too,
  // `*score` for whatever ends so.
  std::string_view usual;
  bool number = false;
  bool needed = true;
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
  uint64_t heading = 0;        // the line, from 1, that names the columns; 0: none does
  size_t count = 0;            // columns of the first record
  std::vector<size_t> places;  // by role, from 0; kNone: the file has no such column
  // By role, as the file names them, else the role's; empty: it need not be there.
  std::vector<std::string> names;
  bool by_name = false;  // all that are needed have names that say so

  // What data.columns can say for the column of this role, which the file has.
  std::string called(size_t role) const;
  // "user_id,isbn,stars": a right line, for messages.
  std::string expected() const;
};

// `head`: the begin of the file. `path` is for errors. `like`: the columns of a file that goes with
// this one, which hold if only that one names them. Throws Error for a column that data.columns
// names and the file does not have.
Columns find_columns(std::string_view head, std::span<const ColumnRole> roles,
                     const ColumnNames& asked, const std::string& path,
                     const Columns* like = nullptr);

// The text behind a byte order mark and the names of the columns, both of which may be missing.
// `lines`: that it does not have.
std::string_view behind_heading(std::string_view file_begin, const Columns& columns,
                                uint64_t& lines);

// The separator that cuts most of the first lines into as many columns as are wanted, or fewer.
RecordForm find_form(std::string_view head, size_t most_wanted, size_t least_wanted);

// "User-ID" as "user".
std::string plain_word(std::string_view name);

// Such as `timestamp` or `order_date`.
bool says_when(std::string_view name);

// `words`: as in ColumnRole::usual. kNone: no name is usual.
size_t place_by_usual_name(const std::vector<std::string>& heading, std::string_view words);

// Where the column stands that data.columns.ROLE names, by its name in the heading or its number.
// Throws Error.
size_t place_asked(const std::string& role, const std::string& column,
                   const std::vector<std::string>& heading, size_t count, const std::string& path);

// The whole text is a finite number.
bool is_number(std::string_view text);

// Goes to the next record that is no comment: `# text`, `% text`, but not `#1,text`. False at the
// end.
bool next_record(RecordReader& reader);

}  // namespace hemiola
