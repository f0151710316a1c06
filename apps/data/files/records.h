// Splits delimited text into records and columns. Quoting follows RFC 4180, but in a column that
// does not begin with a quote, a quote is an ordinary character. In files separated by `;`, `3,5`
// is read as `3.5`.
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
  // A tab, ',', ';' or '|' stands for itself, ' ' for any run of blanks, and ':' for "::".
  char separator = ' ';
  bool quotes = false;  // whether columns may be quoted

  bool operator==(const RecordForm&) const = default;
};

// Iterates over the records of a text that starts at a record boundary, skipping empty lines. In a
// tab-separated file, a line without tabs is split at blanks.
class RecordReader {
 public:
  // `text` must outlive the reader. `lines` is the number of lines before it.
  RecordReader(std::string_view text, const RecordForm& form, uint64_t lines = 0)
      : text_(text), form_(form), lines_(lines) {}

  // Invalidates the views of the previous record. Returns false at the end.
  bool next();

  // The columns of the current record, trimmed and unquoted.
  std::span<const std::string_view> columns() const { return columns_; }
  std::string_view text() const { return record_; }           // the current record, verbatim
  uint64_t line() const { return line_; }                     // where the record begins, from 1
  uint64_t lines() const { return lines_; }                   // read so far
  size_t end() const { return std::min(at_, text_.size()); }  // the offset after the record

 private:
  void split(std::string_view line, char separator);
  void split_quoted(std::string_view line);
  std::string_view unquoted(std::string_view inside);  // replaces each "" by one quote
  std::string_view with_decimal_point(std::string_view column);

  std::string_view text_, record_;
  const RecordForm form_;
  size_t at_ = 0;
  uint64_t lines_, line_ = 0;
  std::vector<std::string_view> columns_;
  std::deque<std::string> changed_;  // columns in which "" or a decimal comma was replaced
};

inline std::string_view skip_byte_order_mark(std::string_view text) {
  return text.substr(text.starts_with("\xEF\xBB\xBF") ? 3 : 0);
}

// `text` may be cut off anywhere. Returns 0 if even the first record is incomplete.
size_t complete_records_length(std::string_view text, const RecordForm& form);

}  // namespace hemiola
