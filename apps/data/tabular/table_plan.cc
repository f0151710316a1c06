#include "data/tabular/table_plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <iterator>
#include <optional>
#include <set>
#include <sstream>
#include <unordered_set>

#include "data/files/lines.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/number_text.h"

namespace hemiola {
namespace {

constexpr ColumnRole kTableRoles[] = {
    {"label",
     "label target click clicked survived churn y outcome response class output *label *target "
     "*fraud *spam *churn *churned *clicked *survived iscanceled iscancelled isdefault isduplicate "
     "isdefective"}};

constexpr DateOrder kOrders[] = {DateOrder::year_first, DateOrder::month_first,
                                 DateOrder::day_first};

struct ColumnSample {
  size_t filled = 0, integers = 0, blanks = 0;
  std::vector<float> numbers;
  std::vector<Date> dates[std::size(kOrders)];
  std::unordered_set<std::string_view> words;

  ColumnSample(const TableRows& rows, size_t column) {
    for (const auto& row : rows) {
      if (column >= row.size() || is_missing(row[column])) continue;
      const std::string_view text = row[column];
      ++filled;
      words.insert(text);
      blanks += static_cast<size_t>(std::count(text.begin(), text.end(), ' '));
      float value = 0;
      if (read_amount(text, value)) {
        numbers.push_back(value);
        integers += value == std::floor(value);
        continue;
      }
      Date date;
      for (size_t o = 0; o < std::size(kOrders); ++o) {
        if (read_date(text, kOrders[o], date)) dates[o].push_back(date);
      }
    }
    std::sort(numbers.begin(), numbers.end());
  }

  bool are_nearly_all(size_t count) const { return filled > 0 && 100 * count >= 99 * filled; }
  bool is_number() const { return are_nearly_all(numbers.size()); }
  bool is_integer() const { return is_number() && integers == numbers.size(); }
  // The index in kOrders of the first order in which nearly all values are valid dates.
  std::optional<size_t> order() const {
    for (size_t o = 0; o < std::size(kOrders); ++o) {
      if (are_nearly_all(dates[o].size())) return o;
    }
    return std::nullopt;
  }
  bool can_be_label(TableUse use) const {
    if (words.size() == 2 || (is_number() && words.size() > 1)) return true;
    // Class labels recur, whereas names do not.
    return use == TableUse::net && words.size() > 2 && words.size() <= kMaxClasses &&
           2 * words.size() <= filled;
  }
  bool is_mostly_unique() const { return filled >= 100 && 10 * words.size() >= 9 * filled; }
  // Whether the values are free text: several words, in combinations that rarely recur.
  bool is_text() const {
    constexpr size_t kBlanksPerValue = 2;
    return filled >= 100 && 2 * words.size() >= filled && blanks >= kBlanksPerValue * filled;
  }
};

// Returns the distinct values if they are few and frequent, and otherwise quantiles. `sorted` was
// sampled from this many `lines`.
std::vector<float> knots_for(const std::vector<float>& sorted, size_t lines) {
  constexpr size_t kMaxIntervals = 64, kMinLinesPerInterval = 700, kMinLinesPerValue = 20;
  std::vector<float> values;
  for (const float v : sorted) {
    if (values.empty() || v > values.back()) values.push_back(v);
    if (values.size() > kMaxIntervals) break;
  }
  if (values.size() <= kMaxIntervals && kMinLinesPerValue * values.size() <= lines) return values;
  const size_t intervals = std::clamp<size_t>(lines / kMinLinesPerInterval, 4, kMaxIntervals);
  std::vector<float> knots;
  for (size_t p = 0; p <= intervals; ++p) {
    const float knot = sorted[p * (sorted.size() - 1) / intervals];
    if (knots.empty() || knot > knots.back()) knots.push_back(knot);
  }
  return knots;
}

std::string label_text(TableUse use) {
  return std::string("a label column must be numeric or have ") +
         (use == TableUse::net ? fmt::format("up to {}", kMaxClasses) : "two") + " classes";
}

size_t find_label(const std::vector<ColumnSample>& samples, const std::vector<std::string>& names,
                  bool has_header, const std::string& path, TableUse use) {
  const size_t last = samples.size() - 1;
  if (has_header) {
    const size_t named = position_by_usual_name(names, kTableRoles[0].usual_names);
    if (named != Columns::kNone && samples[named].can_be_label(use)) return named;
  } else {
    for (const size_t c : {size_t{0}, last}) {
      if (samples[c].words.size() == 2) return c;
    }
    // The first column is the label if it is the only one with integers, such as a year.
    const auto integers = std::count_if(samples.begin(), samples.end(),
                                        [](const ColumnSample& s) { return s.is_integer(); });
    if (samples[0].is_integer() && integers == 1) return 0;
  }
  if (samples[last].can_be_label(use)) return last;
  throw Error("no column of " + path + " looks like a label; " + label_text(use) +
              "; name it with data.columns.label");
}

// An empty name counts too, because some programs write an unnamed index column.
bool is_id(std::string_view name) {
  if (normalised_column_name(name).empty()) return true;
  return name.ends_with("_id") || name.ends_with("_ID") || name.ends_with(" id") ||
         name.ends_with("Id") || name.ends_with("ID");
}

// Marks the columns that the user has excluded, as in data.columns.ignore = "name, ticket".
std::vector<bool> columns_ignored(const ColumnNames& asked, const std::vector<std::string>& names,
                                  bool has_header, const std::string& path) {
  std::vector<bool> ignored(names.size());
  const auto found = asked.find(kIgnored);
  if (found == asked.end()) return ignored;
  std::istringstream list(found->second.text);
  for (std::string name; std::getline(list >> std::ws, name, ',');) {
    name.resize(name.find_last_not_of(' ') + 1);
    ignored[position_of_selected_column(
        kIgnored, name, has_header ? names : std::vector<std::string>(), names.size(), path)] =
        true;
  }
  return ignored;
}

// Renames a feature "bias", because the last row of a linear model has that name.
std::string encoding_name(const std::string& name, TableUse use) {
  return use == TableUse::plain && name == "bias" ? "bias (column)" : name;
}

void add_encoding(TableColumn& column, const char* part, std::vector<float> numbers, size_t lines,
                  TableUse use) {
  NumericEncoding& encoding = column.encodings.emplace_back();
  encoding.name = encoding_name(column.name + part, use);
  encoding.days = column.kind == TableColumn::Kind::date && column.encodings.size() == 1;
  std::sort(numbers.begin(), numbers.end());
  if (use == TableUse::linear) encoding.knots = knots_for(numbers, lines);
}

constexpr const char* kDateParts[TableColumn::kMaxEncodings] = {"", " month", " weekday", " hour"};

void store_date_parts(const Date& date, float* values) {
  values[0] = static_cast<float>(date.day), values[1] = static_cast<float>(date.month);
  values[2] = static_cast<float>(date.weekday), values[3] = static_cast<float>(date.hour);
}

void add_date_encodings(TableColumn& column, const std::vector<Date>& dates, size_t lines,
                        TableUse use) {
  std::vector<float> numbers[TableColumn::kMaxEncodings];
  bool has_time = false;
  for (const Date& date : dates) {
    float values[TableColumn::kMaxEncodings];
    store_date_parts(date, values);
    for (size_t i = 0; i < std::size(values); ++i) numbers[i].push_back(values[i]);
    has_time = has_time || date.has_time;
  }
  for (size_t i = 0; i < (has_time ? 4U : 3U); ++i) {
    add_encoding(column, kDateParts[i], std::move(numbers[i]), lines, use);
  }
}

void set_kind(TableColumn& column, const ColumnSample& sample, size_t lines, TableUse use) {
  if (sample.is_number()) {
    // An id column that merely numbers the lines carries no information.
    const bool is_line_id = is_id(column.name) && sample.is_integer() && sample.is_mostly_unique();
    column.kind = is_line_id ? TableColumn::Kind::left_out : TableColumn::Kind::number;
    if (is_line_id) return;
    add_encoding(column, "", sample.numbers, lines, use);
    // A column of many distinct integers that all recur often holds codes.
    const size_t knots = knots_for(sample.numbers, lines).size();
    const bool codes = sample.is_integer() && sample.words.size() > knots &&
                       20 * sample.words.size() <= sample.filled;
    if (codes && use != TableUse::plain) column.kind = TableColumn::Kind::code;
  } else if (const auto order = sample.order()) {
    column.kind = TableColumn::Kind::date;
    column.order = kOrders[*order];
    add_date_encodings(column, sample.dates[*order], lines, use);
  } else if (sample.is_text()) {
    column.kind = TableColumn::Kind::text;
  } else {
    column.kind = sample.is_mostly_unique() || sample.filled == 0 ? TableColumn::Kind::left_out
                                                                  : TableColumn::Kind::category;
  }
}

// In the order of TableColumn::Kind.
constexpr const char* kKinds[] = {"label", "left out", "number", "code", "date", "word", "text"};
constexpr const char* kOrderNames[] = {"", " m/d", " d/m"};

// Recovers the knots of an encoding from the names of their features, which directly precede the
// feature `missing`.
void read_knots(const Dictionary& features, uint32_t missing, NumericEncoding& encoding) {
  encoding.knots.clear();
  for (uint32_t f = missing; f-- > 0;) {
    std::string_view name = features.name(f);
    if (!name.starts_with(encoding.name + " ")) break;
    name.remove_prefix(encoding.name.size() + 1);
    float knot = 0;
    Date date;
    if (encoding.days && read_date(name, DateOrder::year_first, date)) {
      knot = static_cast<float>(date.day);
    } else if (!parse_all(name, knot)) {
      break;
    }
    encoding.knots.push_back(knot);
  }
  std::reverse(encoding.knots.begin(), encoding.knots.end());
}

// One `current` knot outside the earlier range is not enough, because it may stand for a single
// extreme value, from which its weight could not be learnt.
std::vector<float> extended_knots(std::vector<float> earlier, const std::vector<float>& current) {
  if (earlier.empty()) return earlier;
  const auto inside = std::ranges::lower_bound(current, earlier.front());
  const auto above = std::ranges::upper_bound(current, earlier.back());
  if (inside - current.begin() >= 2) earlier.insert(earlier.begin(), current.begin(), inside);
  if (current.end() - above >= 2) earlier.insert(earlier.end(), above, current.end());
  return earlier;
}

void number_features(TablePlan& plan) {
  plan.numeric_features = 0;
  for (TableColumn& column : plan.columns) {
    for (NumericEncoding& encoding : column.encodings) {
      encoding.first = plan.numeric_features;
      plan.numeric_features += encoding.features();
    }
  }
}

}  // namespace

std::span<const ColumnRole> table_roles() { return kTableRoles; }

std::string NumericEncoding::feature_name(uint32_t feature) const {
  if (knots.empty()) return name;
  const size_t knot = feature - first;
  if (knot == knots.size()) return name + " missing";
  return name + " " +
         (days ? day_text(static_cast<int32_t>(knots[knot])) : number_text(knots[knot]));
}

bool TableColumn::read(std::string_view text, float* values) const {
  if (kind != Kind::date) return read_amount(text, values[0]);
  Date date;
  if (!read_date(text, order, date)) return false;
  store_date_parts(date, values);
  return true;
}

std::string TableColumn::form() const {
  return name + "\t" + kKinds[static_cast<size_t>(kind)] + kOrderNames[static_cast<size_t>(order)];
}

std::string TablePlan::text() const {
  return (file.header_line > 0 ? "" : "column ") + columns[label].name + " from the other " +
         (columns.size() == 2 ? "column" : fmt::format("{} columns", columns.size() - 1)) +
         (left_out.empty() ? "" : " without " + left_out);
}

TablePlan plan_table(const TableSample& sample, const ColumnNames& asked, const std::string& path,
                     TableUse use) {
  TablePlan plan;
  plan.file = sample.file;
  plan.lines = sample.lines;
  const bool has_header = sample.file.header_line > 0;
  const TableRows& rows = sample.rows;
  std::vector<std::string> names = sample.names;
  std::vector<ColumnSample> samples;
  for (size_t c = 0; c < names.size(); ++c) samples.emplace_back(rows, c);
  const auto named = asked.find("label");
  plan.label = named != asked.end()
                   ? position_of_selected_column("label", named->second.text,
                                                 has_header ? names : std::vector<std::string>(),
                                                 names.size(), path)
                   : find_label(samples, names, has_header, path, use);
  const std::vector<bool> ignored = columns_ignored(asked, names, has_header, path);
  const ColumnSample& labels = samples[plan.label];
  if (!labels.can_be_label(use)) {
    throw Error(fmt::format("column `{}` of {} has {} distinct values; {}", names[plan.label], path,
                            labels.words.size(), label_text(use)));
  }
  plan.classes = labels.words.size() == 2 || !labels.is_number() ? labels.words.size() : 0;
  plan.lines_repeat = 2 * std::set(rows.begin(), rows.end()).size() < rows.size();
  names = distinct_names(std::vector<std::string_view>(names.begin(), names.end()));
  for (size_t c = 0; c < names.size(); ++c) {
    TableColumn& column = plan.columns.emplace_back();
    column.name = names[c];
    if (c == plan.label) {
      column.kind = TableColumn::Kind::label;
    } else if (ignored[c]) {
      column.kind = TableColumn::Kind::left_out;
    } else {
      set_kind(column, samples[c], plan.lines, use);
    }
    if (column.kind == TableColumn::Kind::left_out) {
      plan.left_out += (plan.left_out.empty() ? "" : ", ") + column.name;
    }
  }
  number_features(plan);
  return plan;
}

TablePlan plan_from_saved_model(const ExamplesForm& form, const Dictionary& features,
                                TableUse use) {
  TablePlan plan;
  for (const std::string& text : form.columns) {
    TableColumn& column = plan.columns.emplace_back();
    const size_t tab = text.rfind('\t');
    column.name = text.substr(0, tab);
    bool known = false;
    for (size_t k = 0; k < std::size(kKinds) && tab != text.npos; ++k) {
      for (size_t o = 0; o < std::size(kOrders); ++o) {
        if (text.substr(tab + 1) != std::string(kKinds[k]) + kOrderNames[o]) continue;
        column.kind = static_cast<TableColumn::Kind>(k), column.order = kOrders[o];
        known = true;
      }
    }
    if (!known) {
      throw Error(
          "the model was saved by an older version, which encoded tables differently; train it "
          "again");
    }
    if (column.kind == TableColumn::Kind::label) plan.label = plan.columns.size() - 1;
    const bool is_date = column.kind == TableColumn::Kind::date;
    const bool is_number =
        column.kind == TableColumn::Kind::number || column.kind == TableColumn::Kind::code;
    for (size_t part = 0; part < (is_date     ? TableColumn::kMaxEncodings
                                  : is_number ? 1U
                                              : 0U);
         ++part) {
      NumericEncoding encoding{
          encoding_name(column.name + kDateParts[part], use), {}, 0, is_date && part == 0};
      const bool knots = use == TableUse::linear;
      const uint32_t last = features.find(encoding.name + (knots ? " missing" : ""));
      if (last == Dictionary::kNone) continue;
      if (knots) read_knots(features, last, encoding);
      column.encodings.push_back(std::move(encoding));
    }
  }
  number_features(plan);
  if (plan.columns.empty() || plan.numeric_features > features.size()) {
    throw Error("the model is damaged: its list of columns does not match its features");
  }
  return plan;
}

void reuse_encoding(const Dictionary& features, TablePlan& plan) {
  std::unordered_set<std::string_view> prefixes;  // includes the names of the categorical columns
  for (uint32_t f = 0; f < features.size(); ++f) {
    const std::string_view name = features.name(f);
    prefixes.insert(name.substr(0, name.find('=')));
  }
  for (TableColumn& column : plan.columns) {
    for (NumericEncoding& encoding : column.encodings) {
      const uint32_t missing = features.find(encoding.name + " missing");
      if (missing == Dictionary::kNone) continue;
      const std::vector<float> current = encoding.knots;
      read_knots(features, missing, encoding);
      encoding.knots = extended_knots(std::move(encoding.knots), current);
    }
    const bool was_categorical = prefixes.contains(column.name);
    if (column.kind == TableColumn::Kind::code && !was_categorical) {
      column.kind = TableColumn::Kind::number;
    } else if (column.kind == TableColumn::Kind::number && was_categorical) {
      column.kind = TableColumn::Kind::code;
    }
  }
  number_features(plan);
}

TablePlan plan_table(const std::string& path, const ColumnNames& asked, TableUse use) {
  const std::vector<std::string> files = listed_files(path);
  Chunks first(files[0]);
  return plan_table(sample_table(first, std::span(files).subspan(1)), asked, path, use);
}

}  // namespace hemiola
