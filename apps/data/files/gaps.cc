#include "data/files/gaps.h"

#include <algorithm>

#include "data/files/columns.h"

namespace hemiola {
namespace {

template <class Use>
void for_each_text_line(std::string_view text, Use use) {
  for (size_t at = 0; at < text.size();) {
    const size_t end = std::min(text.find('\n', at), text.size());
    use(text.substr(at, end - at));
    at = end + 1;
  }
}

bool may_be_gap(std::string_view line) {
  return line.empty() || std::string_view(" \t\r#%").find(line[0]) != line.npos;
}

bool has_no_example(std::string_view line) {
  const size_t first = line.find_first_not_of(" \t\r");
  return first == line.npos || line[first] == '#';
}

}  // namespace

void Gaps::add(const Gaps& next) {
  for (const uint64_t before : next.at) at.push_back(records + before);
  records += next.records;
}

void Gaps::count_as_header(uint64_t line) {
  if (at.size() < line || at[line - 1] > 0) return;
  const auto later = at.erase(at.begin() + static_cast<ptrdiff_t>(line - 1));
  std::for_each(later, at.end(), [](uint64_t& records_before) { ++records_before; });
  ++records;
}

Gaps gaps_in(std::string_view text, const std::optional<RecordForm>& form, bool comments,
             std::span<const uint64_t> more_comments) {
  Gaps gaps;
  const bool quoted = form && form->quotes && text.find('"') != text.npos;
  bool may_have_gaps = quoted;
  uint64_t lines = 0;
  for_each_text_line(text, [&](std::string_view line) {
    ++lines;
    may_have_gaps = may_have_gaps || may_be_gap(line);
  });
  if (!may_have_gaps) return {{}, lines};
  if (!form) {
    for_each_text_line(text, [&](std::string_view line) {
      if (has_no_example(line)) {
        gaps.at.push_back(gaps.records);
      } else {
        ++gaps.records;
      }
    });
    return gaps;
  }
  RecordReader reader(text, *form);
  for (uint64_t before = 0;; before = reader.lines()) {
    const bool found = comments ? next_record(reader) : reader.next();
    const bool is_record = found && !std::ranges::binary_search(more_comments, reader.line());
    const uint64_t end = is_record ? reader.line() - 1 : reader.lines();
    gaps.at.insert(gaps.at.end(), end - before, gaps.records);
    if (!found) return gaps;
    if (is_record) ++gaps.records;
  }
}

}  // namespace hemiola
