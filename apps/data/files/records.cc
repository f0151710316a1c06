#include "data/files/records.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "data/files/number.h"

namespace hemiola {
namespace {

constexpr std::string_view kRecordBlanks = " \t";
// A quote that is not closed within this many characters is treated as an ordinary character.
constexpr size_t kLongestQuoted = 1 << 20;

size_t find(std::string_view text, char c, size_t from) {
  if (from >= text.size()) return text.npos;
  const void* found = std::memchr(text.data() + from, c, text.size() - from);
  return found ? static_cast<size_t>(static_cast<const char*>(found) - text.data()) : text.npos;
}

size_t line_end(std::string_view text, size_t from) {
  return std::min(find(text, '\n', from), text.size());
}

std::string_view trimmed(std::string_view column) {
  const auto blank = [](char c) { return c == ' ' || c == '\t'; };
  if (!column.empty() && !blank(column.front()) && !blank(column.back())) return column;
  const size_t first = column.find_first_not_of(kRecordBlanks);
  if (first == column.npos) return {};
  return column.substr(first, column.find_last_not_of(kRecordBlanks) + 1 - first);
}

// Calls use(position) for each occurrence of the character, in order. Fast if it is frequent.
template <class Use>
void for_each_occurrence(std::string_view text, char c, Use use) {
  constexpr uint64_t kLowBits = 0x7F7F7F7F7F7F7F7F;
  const uint64_t pattern = 0x0101010101010101 * static_cast<unsigned char>(c);
  size_t at = 0;
  for (; at + 8 <= text.size(); at += 8) {
    const uint64_t difference = number::load_8(text.data() + at) ^ pattern;
    // Sets the top bit of each byte that is 0 in `difference`.
    uint64_t matches = ~(((difference & kLowBits) + kLowBits) | difference | kLowBits);
    for (; matches != 0; matches &= matches - 1)
      use(at + static_cast<size_t>(std::countr_zero(matches)) / 8);
  }
  for (; at < text.size(); ++at) {
    if (text[at] == c) use(at);
  }
}

size_t closing_quote(std::string_view text, size_t open) {
  text = text.substr(0, std::min(text.size(), open + kLongestQuoted));
  size_t at = find(text, '"', open + 1);
  while (at != text.npos && at + 1 < text.size() && text[at + 1] == '"') {
    at = find(text, '"', at + 2);
  }
  return at;
}

bool opens_column(std::string_view text, size_t quote, char separator) {
  while (quote > 0 && text[quote - 1] == ' ') --quote;
  return quote == 0 || text[quote - 1] == separator || text[quote - 1] == '\n';
}

// Returns the end of the record that begins at `from`, which may span several lines inside quotes.
size_t record_end(std::string_view text, size_t from, char separator) {
  size_t end = line_end(text, from);
  for (size_t at = find(text, '"', from); at < end; at = find(text, '"', at + 1)) {
    if (!opens_column(text, at, separator)) continue;
    const size_t close = closing_quote(text, at);
    if (close == text.npos) continue;
    at = close;
    if (at > end) end = line_end(text, at);
  }
  return end;
}

}  // namespace

size_t complete_records_length(std::string_view text, const RecordForm& form) {
  size_t whole = 0;
  for (size_t at = 0; form.quotes;) {
    const size_t quote = find(text, '"', at);
    const size_t before = text.substr(at, quote - at).rfind('\n');
    if (before != text.npos) whole = at + before + 1;
    if (quote == text.npos) return whole;
    at = quote + 1;
    if (!opens_column(text, quote, form.separator)) continue;
    const size_t close = closing_quote(text, quote);
    if (close == text.npos && text.size() - quote < kLongestQuoted) return whole;
    if (close != text.npos) at = close + 1;
  }
  const size_t last = text.rfind('\n');
  return last == text.npos ? 0 : last + 1;
}

bool RecordReader::next() {
  columns_.clear();
  changed_.clear();
  while (at_ < text_.size()) {
    size_t end = line_end(text_, at_);
    const bool quoted = form_.quotes && find(text_.substr(0, end), '"', at_) != text_.npos;
    if (quoted) end = record_end(text_, at_, form_.separator);
    record_ = text_.substr(at_, end - at_);
    at_ = end + 1;
    line_ = lines_ + 1;
    lines_ +=
        1 + (quoted ? static_cast<uint64_t>(std::count(record_.begin(), record_.end(), '\n')) : 0);
    if (record_.ends_with('\r')) record_.remove_suffix(1);
    if (quoted) {
      split_quoted(record_);
    } else {
      const bool no_tab = form_.separator == '\t' && find(record_, '\t', 0) == record_.npos;
      split(record_, no_tab ? ' ' : form_.separator);
    }
    if (columns_.size() > 1 || (columns_.size() == 1 && !columns_[0].empty())) return true;
    columns_.clear();
  }
  at_ = text_.size();
  return false;
}

void RecordReader::split(std::string_view line, char separator) {
  if (separator == ' ') {
    for (size_t at = line.find_first_not_of(kRecordBlanks); at != line.npos;) {
      const size_t end = std::min(line.find_first_of(kRecordBlanks, at), line.size());
      columns_.push_back(line.substr(at, end - at));
      at = line.find_first_not_of(kRecordBlanks, end);
    }
    return;
  }
  size_t begin = 0;
  const auto end_at = [&](size_t end, size_t width) {
    columns_.push_back(with_decimal_point(trimmed(line.substr(begin, end - begin))));
    begin = end + width;
  };
  if (separator == ':') {
    for (size_t end; (end = line.find("::", begin)) != line.npos;) end_at(end, 2);
  } else {
    for_each_occurrence(line, separator, [&](size_t end) { end_at(end, 1); });
  }
  columns_.push_back(with_decimal_point(trimmed(line.substr(begin))));
}

// If anything follows the closing quote, the quotes are ordinary characters.
void RecordReader::split_quoted(std::string_view line) {
  for (size_t at = 0;;) {
    const size_t open = std::min(line.find_first_not_of(' ', at), line.size());
    if (open < line.size() && line[open] == '"') {
      const size_t close = closing_quote(line, open);
      const size_t after = close == line.npos ? close : line.find_first_not_of(' ', close + 1);
      const bool last = after == line.npos;
      if (close != line.npos && (last || line[after] == form_.separator)) {
        columns_.push_back(with_decimal_point(unquoted(line.substr(open + 1, close - open - 1))));
        if (last) return;
        at = after + 1;
        continue;
      }
    }
    const size_t end = find(line, form_.separator, at);
    columns_.push_back(with_decimal_point(trimmed(line.substr(at, end - at))));
    if (end == line.npos) return;
    at = end + 1;
  }
}

std::string_view RecordReader::unquoted(std::string_view inside) {
  if (find(inside, '"', 0) == inside.npos) return inside;
  std::string& plain = changed_.emplace_back();
  for (size_t i = 0; i < inside.size(); ++i) {
    plain += inside[i];
    if (inside[i] == '"') ++i;
  }
  return plain;
}

std::string_view RecordReader::with_decimal_point(std::string_view column) {
  if (form_.separator != ';') return column;
  constexpr std::string_view kDigits = "0123456789";
  const size_t sign = column.starts_with('-') || column.starts_with('+') ? 1 : 0;
  const size_t comma = column.find_first_not_of(kDigits, sign);
  const bool number = comma != column.npos && comma > sign && column[comma] == ',' &&
                      comma + 1 < column.size() &&
                      column.find_first_not_of(kDigits, comma + 1) == column.npos;
  if (!number) return column;
  std::string& changed = changed_.emplace_back(column);
  changed[comma] = '.';
  return changed;
}

}  // namespace hemiola
