#include "data/files/columns.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "data/files/cells.h"
#include "data/files/number.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/ascii.h"
#include "hemiola/unstable/core/text/nearest.h"
#include "hemiola/unstable/core/text/number_text.h"
#include "hemiola/unstable/core/text/settings.h"

namespace hemiola {
namespace {

// The separator is detected from this many records.
constexpr size_t kFirstRecords = 100;

RecordForm form_with(char separator, std::string_view head) {
  // In tab-separated files, a quote is usually an ordinary character.
  const bool usual = separator == ',' || separator == ';' || separator == '|';
  return {separator, usual || (separator == '\t' && head.starts_with('"'))};
}

// Scores a separator by the records that it splits into enough columns. The first has extra weight.
double separator_score(std::string_view head, const RecordForm& form, size_t wanted,
                       size_t& records) {
  double score = 0;
  RecordReader reader(head, form);
  for (records = 0; records < kFirstRecords && reader.next(); ++records) {
    const bool in_use = form.separator != '\t' || reader.text().contains('\t');
    if (in_use && reader.columns().size() >= wanted) score += records == 0 ? 1.5 : 1;
  }
  return score;
}

// Whether all commas in the first lines are decimal commas, as in `3,5;7,25`.
bool has_decimal_commas(std::string_view head) {
  const auto has_comma = [](std::string_view text) { return text.find(',') != text.npos; };
  RecordReader reader(head, form_with(';', head));
  bool any_comma = false;
  for (size_t i = 0; i < kFirstRecords && reader.next(); ++i) {
    const auto columns = reader.columns();
    if (columns.size() < 2 || std::any_of(columns.begin(), columns.end(), has_comma)) return false;
    any_comma = any_comma || has_comma(reader.text());
  }
  return any_comma;
}

// Whether the first record looks like a header: none of its values recurs below it, although in
// some column nearly all other values recur or are numbers.
bool first_record_is_distinct(std::string_view head, const RecordForm& form) {
  constexpr size_t kMinRecords = 20, kMaxRecords = 1000;
  std::vector<std::string> first;
  std::vector<std::map<std::string, size_t, std::less<>>> counts;
  std::vector<size_t> numbers;
  size_t below = 0;
  RecordReader reader(head, form);
  while (below < kMaxRecords && next_record(reader)) {
    const auto columns = reader.columns();
    if (first.empty()) {
      first.assign(columns.begin(), columns.end());
      counts.resize(first.size()), numbers.resize(first.size());
      continue;
    }
    ++below;
    for (size_t c = 0; c < std::min(first.size(), columns.size()); ++c) {
      ++counts[c][std::string(columns[c])];
      numbers[c] += is_number(columns[c]) ? 1 : 0;
    }
  }
  if (below < kMinRecords) return false;
  bool differs = false;
  for (size_t c = 0; c < first.size(); ++c) {
    const bool word = first[c].find_first_of("0123456789") == std::string::npos;
    if (!word || first[c].empty() || counts[c].contains(first[c])) return false;
    const auto singletons = static_cast<size_t>(std::count_if(
        counts[c].begin(), counts[c].end(), [](const auto& entry) { return entry.second == 1; }));
    differs = differs || 20 * singletons <= below || 20 * numbers[c] >= 19 * below;
  }
  return differs;
}

// The first two records, from which it is decided whether there is a header.
struct LeadingRecords {
  std::vector<std::string> first, second;
  uint64_t line = 0;  // the line number of the first record
  bool first_is_distinct = false;
  bool first_is_above_numbers = false;

  LeadingRecords(std::string_view head, const RecordForm& form)
      : first_is_distinct(first_record_is_distinct(head, form)) {
    RecordReader reader(head, form);
    for (std::vector<std::string>* record : {&first, &second}) {
      if (!next_record(reader)) return;
      record->assign(reader.columns().begin(), reader.columns().end());
      if (record != &first) continue;
      line = reader.line();
      RecordReader following(head.substr(reader.end()), form);
      first_is_above_numbers = has_word_above_numbers(first, following);
    }
  }
};

class ColumnFinder {
 public:
  ColumnFinder(const LeadingRecords& leading, std::span<const ColumnRole> roles,
               const ColumnNames& asked, const std::string& path, const Columns* earlier,
               bool header_is_certain)
      : leading_(leading),
        roles_(roles),
        asked_(asked),
        path_(path),
        earlier_(earlier),
        header_is_certain_(header_is_certain) {}

  void find(Columns& columns) const {
    const bool header = has_header();
    std::vector<size_t>& positions = columns.positions;
    positions.assign(roles_.size(), Columns::kNone);
    for (size_t r = 0; r < roles_.size(); ++r) {
      const auto asked = asked_.find(std::string(roles_[r].name));
      if (asked != asked_.end()) {
        positions[r] = position_of_selected_column(
            asked->first, asked->second.text, header ? leading_.first : std::vector<std::string>(),
            leading_.first.size(), path_);
      }
    }
    const auto offer = [&](size_t role, size_t position) {
      if (positions[role] == Columns::kNone && position != Columns::kNone &&
          !is_assigned(positions, position) && !had_other_use(position, role)) {
        positions[role] = position;
      }
    };
    for (size_t r = 0; r < roles_.size() && header; ++r) offer(r, position_by_earlier_name(r));
    for (size_t r = 0; r < roles_.size() && header; ++r) {
      offer(r, position_by_usual_name(leading_.first, roles_[r].usual_names));
    }
    columns.by_name = true;
    for (size_t r = 0; r < roles_.size(); ++r) {
      if (positions[r] == Columns::kNone && roles_[r].needed) columns.by_name = false;
      // If the user names some columns, optional columns that are not named are ignored.
      const bool wanted = roles_[r].needed || asked_.empty();
      if (positions[r] == Columns::kNone && wanted) {
        positions[r] = next_free(positions, r, header);
      }
      const bool named = header && positions[r] < leading_.first.size();
      columns.names.emplace_back(named ? leading_.first[positions[r]] : roles_[r].name);
    }
    columns.header_line = header ? leading_.line : 0;
    if (header) columns.header = leading_.first;
    columns.count = leading_.first.size();
  }

  bool has_header() const {
    if (header_is_certain_) return true;
    if (std::ranges::any_of(leading_.first, is_number)) return false;
    if (has_requested_name() || has_usual_names()) return true;
    return earlier_ ? further_file_has_header() : first_file_has_header();
  }

 private:
  bool first_file_has_header() const {
    if (leading_.first_is_distinct) return true;
    return !first_record_resembles_data() && has_text_above_number(2);
  }

  // A further file may continue the previous one, so it takes more evidence to skip its first line.
  bool further_file_has_header() const {
    if (repeats_earlier_names()) return true;
    if (first_record_resembles_data()) return false;
    // Two columns may both be ids, of which some are numbers.
    return leading_.first_is_above_numbers || has_text_above_number(3);
  }

  bool has_requested_name() const {
    return std::ranges::any_of(asked_, [&](const auto& role_and_column) {
      return std::ranges::count(leading_.first, role_and_column.second.text) > 0;
    });
  }

  bool has_usual_names() const {
    return std::ranges::all_of(roles_, [&](const ColumnRole& role) {
      return !role.needed ||
             position_by_usual_name(leading_.first, role.usual_names) != Columns::kNone;
    });
  }

  // Column names are not dates, and are not repeated in the next line.
  bool first_record_resembles_data() const {
    const std::vector<std::string>&first = leading_.first, &second = leading_.second;
    for (size_t c = 0; c < std::min(first.size(), second.size()); ++c) {
      if (!first[c].empty() && first[c] == second[c]) return true;
    }
    return std::ranges::any_of(first, is_date);
  }

  // Whether some role is numeric, and the second record has a number where the first has a name. A
  // missing value is no name, except in the first column, which may be the index of a data frame.
  bool has_text_above_number(size_t min_columns) const {
    const size_t columns = leading_.first.size();
    if (!std::ranges::any_of(roles_, &ColumnRole::number)) return false;
    if (columns < min_columns || columns != leading_.second.size()) return false;
    for (size_t c = 0; c < columns; ++c) {
      if (is_number(leading_.second[c]) && (c == 0 || !is_missing(leading_.first[c]))) return true;
    }
    return false;
  }

  static bool is_assigned(const std::vector<size_t>& positions, size_t position) {
    return std::ranges::contains(positions, position);
  }

  size_t position_by_earlier_name(size_t role) const {
    if (!earlier_ || earlier_->positions[role] >= earlier_->header.size()) return Columns::kNone;
    const std::string& name = earlier_->header[earlier_->positions[role]];
    auto found = std::ranges::find(leading_.first, name);
    if (found == leading_.first.end()) {
      found = std::ranges::find(leading_.first, in_lower_case(name), in_lower_case);
    }
    // An unnamed column, such as the index of a data frame, is not identified by its name.
    if (name.empty() || found == leading_.first.end()) return Columns::kNone;
    return static_cast<size_t>(found - leading_.first.begin());
  }

  // Whether a column of this name is in the earlier header too, but without this role.
  bool had_other_use(size_t position, size_t role) const {
    if (!earlier_) return false;
    const std::vector<std::string>& names = earlier_->header;
    const std::string& name = leading_.first[position];
    const size_t own = earlier_->positions[role];
    return std::ranges::contains(names, name) && (own >= names.size() || names[own] != name);
  }

  bool repeats_earlier_names() const {
    for (size_t r = 0; r < roles_.size(); ++r) {
      if (roles_[r].needed && position_by_earlier_name(r) == Columns::kNone) return false;
    }
    return true;
  }

  // A required role gets a column even if the first line is too short.
  size_t next_free(const std::vector<size_t>& positions, size_t role_index, bool header) const {
    const ColumnRole& role = roles_[role_index];
    for (size_t c = 0; c < leading_.first.size(); ++c) {
      if (is_assigned(positions, c) || (header && had_other_use(c, role_index))) continue;
      if (header && !role.needed && c == 0 && leading_.first[c].empty()) continue;  // an index
      const bool is_not_number = c < leading_.second.size() && !is_number(leading_.second[c]);
      if (header && role.number && (is_time_name(leading_.first[c]) || is_not_number)) continue;
      return c;
    }
    if (!role.needed) return Columns::kNone;
    size_t beyond_end = leading_.first.size();
    while (is_assigned(positions, beyond_end)) ++beyond_end;
    return beyond_end;
  }

  const LeadingRecords& leading_;
  const std::span<const ColumnRole> roles_;
  const ColumnNames& asked_;
  const std::string& path_;
  const Columns* const earlier_;  // null for the first file of a data set
  const bool header_is_certain_;
};

}  // namespace

// Blanks also occur inside names, so they are tried last as a separator.
RecordForm find_form(std::string_view head, size_t max_wanted, size_t least_wanted) {
  const bool no_comma = has_decimal_commas(head);
  RecordForm best;
  double best_score = 0;
  size_t records = 0;
  for (const std::string_view separators : {"\t:,;|", " "}) {
    for (size_t wanted = max_wanted; wanted >= least_wanted; --wanted) {
      for (const char separator : separators) {
        if (separator == ',' && no_comma) continue;
        const RecordForm form = form_with(separator, head);
        const double score = separator_score(head, form, wanted, records);
        if (score > best_score) best_score = score, best = form;
      }
      if (2 * best_score >= static_cast<double>(records) + 1) return best;
    }
  }
  return best;
}

std::string normalised_column_name(std::string_view name) {
  std::string word;
  for (const char c : name) {
    if (c >= 'A' && c <= 'Z') word += static_cast<char>(c - 'A' + 'a');
    if ((c >= 'a' && c <= 'z') || (c >= '0' && c <= '9')) word += c;
  }
  if (word.ends_with("id")) word.resize(word.size() - 2);
  return word;
}

bool is_time_name(std::string_view name) {
  const std::string word = normalised_column_name(name);
  return word.ends_with("time") || word.ends_with("timestamp") || word.ends_with("date") ||
         word == "ts";
}

size_t position_by_usual_name(const std::vector<std::string>& header, std::string_view words) {
  for (size_t at = 0; at < words.size();) {
    const size_t end = std::min(words.find(' ', at), words.size());
    const std::string_view word = words.substr(at, end - at);
    at = end + 1;
    for (size_t c = 0; c < header.size(); ++c) {
      const std::string name = normalised_column_name(header[c]);
      if (word[0] == '*' ? name.ends_with(word.substr(1)) : name == word) return c;
    }
  }
  return Columns::kNone;
}

size_t position_of_selected_column(const std::string& role, const std::string& column,
                                   const std::vector<std::string>& header, size_t count,
                                   const std::string& path) {
  const auto named = std::find(header.begin(), header.end(), column);
  if (named != header.end()) return static_cast<size_t>(named - header.begin());
  size_t number = 0;
  if (parse_all(column, number) && number >= 1 && number <= count) return number - 1;
  std::string text =
      "`data.columns." + role + "` is \"" + column + "\", but the columns of " + path + " are ";
  if (header.empty()) throw Error(fmt::format("{}1 to {}", text, count));
  for (size_t c = 0; c < count; ++c) text += (c == 0 ? "`" : ", `") + header[c] + "`";
  const std::vector<std::string_view> names(header.begin(), header.end());
  const auto near = nearest_name(column, names);
  throw Error(text + (near ? ": did you mean `" + *near + "`?" : ""));
}

bool is_number(std::string_view text) {
  float value = 0;
  return number::is_float(text, value);
}

std::string_view skip_header(std::string_view text, const Columns& columns, uint64_t& lines) {
  text = skip_byte_order_mark(text);
  RecordReader reader(text, columns.form);
  while (reader.line() < columns.header_line && reader.next()) continue;
  lines = reader.lines();
  return text.substr(reader.end());
}

bool next_record(RecordReader& reader) {
  while (reader.next()) {
    const std::string_view record = reader.text();
    if (!record.starts_with('#') && !record.starts_with('%')) return true;
    const bool comment =
        record.size() == 1 || std::string_view(" \t#%").find(record[1]) != record.npos;
    if (!comment) return true;
  }
  return false;
}

bool has_word_above_numbers(const std::vector<std::string>& first, RecordReader& following) {
  constexpr size_t kMaxRecords = 100;
  std::vector<size_t> numbers(first.size()), words(first.size());
  for (size_t r = 0; r < kMaxRecords && next_record(following); ++r) {
    const auto cells = following.columns();
    for (size_t c = 0; c < std::min(first.size(), cells.size()); ++c) {
      if (!is_missing(cells[c])) ++(is_number(cells[c]) ? numbers : words)[c];
    }
  }
  for (size_t c = 0; c < first.size(); ++c) {
    if (!is_missing(first[c]) && numbers[c] > 0 && words[c] == 0) return true;
  }
  return false;
}

std::string Columns::selector_of(size_t role) const {
  return header_line > 0 ? names[role] : std::to_string(positions[role] + 1);
}

std::string Columns::expected() const {
  const std::string separator_text = form.separator == ':'    ? "::"
                                     : form.separator == '\t' ? " TAB "
                                                              : std::string(1, form.separator);
  std::vector<std::pair<size_t, std::string>> by_position;
  for (size_t r = 0; r < positions.size(); ++r) {
    if (positions[r] != kNone && !names[r].empty())
      by_position.emplace_back(positions[r], names[r]);
  }
  std::sort(by_position.begin(), by_position.end());
  std::string text;
  for (const auto& [position, name] : by_position)
    text += (text.empty() ? "" : separator_text) + name;
  return text;
}

Columns find_columns(std::string_view head, std::span<const ColumnRole> roles,
                     const ColumnNames& asked, const std::string& path, const Columns* earlier,
                     bool header_is_certain) {
  head = skip_byte_order_mark(head);
  const auto needed = static_cast<size_t>(
      std::count_if(roles.begin(), roles.end(), [](const ColumnRole& r) { return r.needed; }));
  for (const auto& [asked_role, column] : asked) {
    std::vector<std::string> names;
    for (const ColumnRole& r : roles) names.emplace_back(r.name);
    if (!std::ranges::contains(names, asked_role)) {
      throw Error("`data.columns." + asked_role + "` does not apply to " + path +
                  "; the role must be " + words_text(names));
    }
  }
  Columns columns;
  columns.form = find_form(head, roles.size(), needed);
  const LeadingRecords leading(head, columns.form);
  const ColumnFinder finder(leading, roles, asked, path, earlier, header_is_certain);
  if (earlier && !earlier->header.empty() && earlier->header.size() == leading.first.size() &&
      !finder.has_header()) {
    columns.count = earlier->count;
    columns.positions = earlier->positions;
    columns.names = earlier->names;
    columns.header = earlier->header;
  } else {
    finder.find(columns);
  }
  return columns;
}

}  // namespace hemiola
