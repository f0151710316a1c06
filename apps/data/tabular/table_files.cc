#include "data/tabular/table_files.h"

#include <algorithm>
#include <filesystem>
#include <numeric>
#include <unordered_set>
#include <utility>

#include "data/files/cells.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/ascii.h"

namespace hemiola {
namespace {

// The sample has at most about this many lines, which are evenly spaced.
constexpr size_t kSampledLines = 20'000;

size_t count_lines(std::string_view text) {
  return static_cast<size_t>(std::ranges::count(text, '\n'));
}

class EvenSpacing {
 public:
  explicit EvenSpacing(size_t lines) : step_(lines / kSampledLines + 1) {}

  // The first two records are always sampled, because they show whether there is a header.
  bool includes(size_t record) const { return record < 2 || record % step_ == 0; }

 private:
  size_t step_;
};

// A header is typically a first line without numbers that is followed by a line with a number.
bool table_has_header(const TableRows& rows) {
  const auto number = [](const std::string& text) { return is_number(text); };
  if (rows.size() < 2 || std::any_of(rows[0].begin(), rows[0].end(), number)) return false;
  if (std::any_of(rows[1].begin(), rows[1].end(), number)) return true;
  // If neither line has a number, the first is a header unless one of its values recurs in the
  // same column.
  for (size_t c = 0; c < rows[0].size(); ++c) {
    for (size_t r = 1; r < rows.size(); ++r) {
      if (c < rows[r].size() && rows[r][c] == rows[0][c]) return false;
    }
  }
  return true;
}

std::vector<size_t> bytes_to_sample(const std::string& first,
                                    std::span<const std::string> further) {
  const auto size_of = [](const std::string& path) {
    std::error_code error;  // a file that cannot be read is reported when it is opened
    const auto size = std::filesystem::file_size(path, error);
    return error ? 1.0 : 1.0 + static_cast<double>(size);
  };
  std::vector<double> sizes = {size_of(first)};
  for (const std::string& path : further) sizes.push_back(size_of(path));
  const double total = std::accumulate(sizes.begin(), sizes.end(), 0.0);
  std::vector<size_t> bytes;
  bytes.reserve(sizes.size());
  for (const double size : sizes)
    bytes.push_back(static_cast<size_t>(kTableHeadBytes * size / total));
  return bytes;
}

// The lines of one file from which the sample is drawn.
struct Excerpt {
  std::string text;
  TableLayout layout;
};

// Returns the complete lines after the header that begin in the first `bytes` bytes.
Excerpt excerpt_of(Chunks& file, const TableLayout& layout, size_t bytes) {
  const size_t wanted = bytes + Chunks::kHeadBytes;
  std::string_view text = file.head(wanted);
  if (text.size() >= wanted) text = text.substr(0, text.rfind('\n') + 1);
  uint64_t header_lines = 0;
  text = skip_header(text, layout.file, header_lines);
  if (const size_t end = text.find('\n', bytes); end != text.npos) text = text.substr(0, end + 1);
  return {std::string(text), layout};
}

}  // namespace

std::vector<std::string> distinct_names(std::span<const std::string_view> header) {
  std::vector<std::string> names(header.begin(), header.end());
  std::unordered_set<std::string> taken;
  for (std::string& name : names) {
    while (!taken.insert(name).second) name += "'";
  }
  return names;
}

TableSample sample_table(std::string_view head, const std::string& path) {
  if (head.size() >= kTableHeadBytes) head = head.substr(0, head.rfind('\n') + 1);
  head = skip_byte_order_mark(head);
  TableSample sample;
  sample.file.form = find_form(head, 3, 2);
  sample.lines = count_lines(head);
  const EvenSpacing spacing(sample.lines);
  RecordReader reader(head, sample.file.form);
  uint64_t first_line = 0;
  for (size_t record = 0; next_record(reader); ++record) {
    if (record == 0) first_line = reader.line();
    if (!spacing.includes(record)) continue;
    sample.rows.emplace_back(reader.columns().begin(), reader.columns().end());
  }
  if (sample.rows.empty()) throw Error(path + " is empty");
  sample.file.count = sample.rows[0].size();
  if (table_has_header(sample.rows)) {
    sample.file.header_line = first_line;
    sample.names = std::move(sample.rows[0]);
    sample.rows.erase(sample.rows.begin());
  } else {
    for (size_t c = 1; c <= sample.file.count; ++c) sample.names.push_back(std::to_string(c));
  }
  return sample;
}

TableSample sample_table(Chunks& first, std::span<const std::string> further) {
  TableSample sample = sample_table(head_of_files(first, further, kTableHeadBytes), first.path());
  if (further.empty()) return sample;

  const std::vector<std::string_view> header(sample.names.begin(), sample.names.end());
  TableLayouts layouts(sample.file, distinct_names(header));
  const std::vector<size_t> bytes = bytes_to_sample(first.path(), further);
  std::vector<Excerpt> excerpts = {excerpt_of(first, layouts.current(), bytes[0])};
  for (size_t i = 0; i < further.size(); ++i) {
    Chunks file(further[i]);
    layouts.advance(file);
    excerpts.push_back(excerpt_of(file, layouts.current(), bytes[i + 1]));
  }

  // Lines and records are counted as if the excerpts were one file with a single header.
  size_t record = sample.file.header_line > 0 ? 1 : 0;
  sample.lines = record;
  for (const Excerpt& excerpt : excerpts) sample.lines += count_lines(excerpt.text);
  const EvenSpacing spacing(sample.lines);
  sample.rows.clear();
  for (const auto& [text, layout] : excerpts) {
    RecordReader reader(text, layout.file.form);
    for (; next_record(reader); ++record) {
      const auto cells = reader.columns();
      if (!spacing.includes(record) || cells.size() != layout.file.count) continue;
      std::vector<std::string>& row = sample.rows.emplace_back(sample.names.size());
      for (size_t c = 0; c < cells.size(); ++c) row[layout.columns[c]] = cells[c];
    }
  }
  return sample;
}

TableLayouts::TableLayouts(const Columns& first, std::vector<std::string> names)
    : names_(std::move(names)),
      has_names_(first.header_line > 0),
      current_{first, std::vector<size_t>(names_.size())} {
  std::iota(current_.columns.begin(), current_.columns.end(), 0);
}

void TableLayouts::advance(Chunks& file) {
  const std::string_view head = skip_byte_order_mark(file.head());
  current_.file.header_line = 0;
  current_.file.count = names_.size();
  if (file.added_lines() == 0 && !begins_with_header(head)) return;
  if (!has_names_) {
    throw Error(file.path() +
                " begins with a header, but the first training file has none; add the header to "
                "that file, or remove it from this one");
  }
  RecordReader reader(head, current_.file.form);
  next_record(reader);
  current_.columns = match_header(reader.columns(), file);
  current_.file.header_line = reader.line();
  current_.file.count = reader.columns().size();
}

bool TableLayouts::begins_with_header(std::string_view head) const {
  RecordReader reader(head, current_.file.form);
  if (!next_record(reader)) return false;
  const std::vector<std::string> first(reader.columns().begin(), reader.columns().end());
  const auto number = [](const std::string& cell) { return is_number(cell); };
  if (std::ranges::any_of(first, number)) return false;
  std::unordered_set<std::string> known;
  for (const std::string& name : names_) known.insert(in_lower_case(name));
  const auto is_known = [&](const std::string& cell) {
    return known.contains(in_lower_case(cell));
  };
  const auto named = static_cast<size_t>(std::ranges::count_if(first, is_known));
  return 2 * named > first.size() || has_word_above_numbers(first, reader);
}

std::vector<size_t> TableLayouts::match_header(std::span<const std::string_view> header,
                                               const Chunks& file) const {
  std::vector<size_t> columns;
  std::vector<bool> is_present(names_.size());
  for (const std::string& name : distinct_names(header)) {
    const auto column = static_cast<size_t>(std::ranges::find(names_, name) - names_.begin());
    if (column == names_.size()) {
      throw Error("the header of " + file.path() + " has the column `" + name +
                  "`, which the first training file lacks; use the same names");
    }
    columns.push_back(column);
    is_present[column] = true;
  }
  const bool is_json = file.added_lines() > 0;
  for (size_t column = 0; column < names_.size(); ++column) {
    if (is_present[column]) continue;
    if (!is_json) {
      throw Error("the header of " + file.path() + " lacks the column `" + names_[column] +
                  "`, which the first training file has; give all files the same columns");
    }
    columns.push_back(column);
  }
  return columns;
}

}  // namespace hemiola
