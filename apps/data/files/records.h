// Text lines of columns: CSV, TSV and their relatives.
//
// In a file with quotes a column may stand in them (RFC 4180): then it may hold separators and line
// ends, and "" stands for a quote. A quote anywhere else is a character like others.
//
// Between `;` the point of a number may be a comma: `3,5` is read as `3.5`.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace hemiola {

struct RecordForm {
  char separator = ' ';  // a tab, one of , ; | or: ' ' a run of blanks, ':' two colons
  bool quotes = false;

  bool operator==(const RecordForm&) const = default;
};

// Goes through the records of a text that begins with one. Empty lines are skipped. In a file
// separated by tabs a line without any is separated by blanks.
class RecordReader {
 public:
  // `text` is borrowed. `lines`: that stand before it.
  RecordReader(std::string_view text, const RecordForm& form, uint64_t lines = 0)
      : text_(text), form_(form), lines_(lines) {}

  // False at the end. Views of the record before are void then.
  bool next();

  // Without the blanks at both ends, and without quotes.
  std::span<const std::string_view> columns() const { return columns_; }
  std::string_view text() const { return record_; }           // as it stands in the file
  uint64_t line() const { return line_; }                     // where the record begins, from 1
  uint64_t lines() const { return lines_; }                   // read so far
  size_t end() const { return std::min(at_, text_.size()); }  // place in the text behind it

 private:
  void split(std::string_view line, char separator);
  void split_quoted(std::string_view line);
  std::string_view unquoted(std::string_view inside);
  std::string_view with_point(std::string_view column);

  std::string_view text_, record_;
  const RecordForm form_;
  size_t at_ = 0;
  uint64_t lines_, line_ = 0;
  std::vector<std::string_view> columns_;
  std::deque<std::string> changed_;  // of this record: columns that stand otherwise in the file
};

// The text behind a byte order mark, if it begins with one.
inline std::string_view behind_mark(std::string_view text) {
  return text.substr(text.starts_with("\xEF\xBB\xBF") ? 3 : 0);
}

// The length of all whole records at the begin of a text whose end is cut anywhere; 0: the first is
// not whole.
size_t whole_records(std::string_view text, const RecordForm& form);

}  // namespace hemiola
