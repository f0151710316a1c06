#include "data/detection/format_detection.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <map>
#include <optional>
#include <set>
#include <span>

#include "data/detection/column_detection.h"
#include "data/files/cells.h"
#include "data/files/lines.h"
#include "data/files/number.h"
#include "data/graphs/triples.h"
#include "data/ratings/ids.h"
#include "data/ratings/ratings.h"
#include "data/tabular/table_plan.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

using Content = DetectedFormat::Content;

constexpr size_t kMaxSampledRecords = 2000;
constexpr size_t kMaxLabels = 2;

Records records_of(std::string_view head, const RecordForm& form) {
  Records records;
  RecordReader reader(head, form);
  while (records.size() < kMaxSampledRecords && next_record(reader)) {
    records.emplace_back(reader.columns().begin(), reader.columns().end());
  }
  return records;
}

template <class Test>
bool nearly_all(const Records& records, Test&& test) {
  const auto good = std::count_if(records.begin(), records.end(), test);
  return !records.empty() && 10 * static_cast<size_t>(good) >= 9 * records.size();
}

bool is_libsvm(const Records& records) {
  bool has_entry = false;
  return nearly_all(records,
                    [&](const std::vector<std::string>& r) {
                      const bool entries =
                          std::all_of(r.begin() + 1, r.end(), [](const std::string& e) {
                            const size_t colon = e.find(':');
                            return colon != e.npos && is_number(e.substr(0, colon)) &&
                                   is_number(e.substr(colon + 1));
                          });
                      has_entry = has_entry || (entries && r.size() > 1);
                      return is_number(r[0]) && entries;
                    }) &&
         has_entry;
}

bool has_two_labels(const Records& records) {
  std::set<float> labels;
  for (const std::vector<std::string>& record : records) {
    float label = 0;
    if (!read_amount(record[0], label)) return false;
    labels.insert(label);
  }
  const std::set<float> classes = {-1, 0, 1, 2};
  return labels.size() <= kMaxLabels &&
         std::includes(classes.begin(), classes.end(), labels.begin(), labels.end());
}

bool is_mostly_letters(std::string_view text) {
  const auto letters = std::count_if(text.begin(), text.end(), [](char c) {
    const auto byte = static_cast<unsigned char>(c);
    return byte >= 0x80 || std::isalpha(byte) || byte == ' ' || byte == '\n';
  });
  return 10 * static_cast<size_t>(letters) >= 8 * text.size();
}

// Whether most words consist of letters once surrounding punctuation is removed: `(see`, `**all**`.
bool is_prose(std::string_view text) {
  size_t words = 0, alphabetic_words = 0, letters = 0, characters = 0;
  const auto is_letter = [](char c) {
    return static_cast<unsigned char>(c) >= 0x80 || std::isalpha(static_cast<unsigned char>(c));
  };
  for (size_t at = 0; at < text.size();) {
    const size_t end = std::min(text.find_first_of(" \t\r\n", at), text.size());
    const std::string_view word = text.substr(at, end - at);
    at = end + 1;
    const auto first = std::find_if(word.begin(), word.end(), is_letter);
    const auto last = std::find_if(word.rbegin(), word.rend(), is_letter).base();
    characters += word.size();
    words += std::any_of(word.begin(), word.end(),
                         [&](char c) { return is_letter(c) || number::is_digit(c); });
    if (first == word.end() || !std::all_of(first, last, is_letter)) continue;
    ++alphabetic_words;
    letters += static_cast<size_t>(last - first);
  }
  return words > 0 && 10 * alphabetic_words >= 7 * words && 2 * letters >= characters;
}

// Picks a long and frequent word as an example, because its vector will be well trained.
std::string common_word(const Records& records) {
  std::map<std::string, size_t> counts;
  for (const std::vector<std::string>& r : records) {
    for (const std::string& word : r) {
      if (word.size() > 4) ++counts[word];
    }
  }
  const auto by_count = [](const auto& a, const auto& b) { return a.second < b.second; };
  const auto found = std::max_element(counts.begin(), counts.end(), by_count);
  return found == counts.end() || found->second < 5 ? "" : found->first;
}

// Names of columns that hold counts and not ratings, in the syntax of ColumnRole::usual_names.
constexpr std::string_view kCountColumnNames =
    "*count *counts *plays *clicks *views *visits *listens *purchases *orders quantity qty";

// Records the detected columns as settings, in case the reader's defaults would choose others.
void name_columns(DetectedFormat& format) {
  const Columns& columns = format.columns;
  for (size_t r = 0; r < columns.positions.size(); ++r) {
    if (columns.positions[r] == Columns::kNone) continue;
    format.named[std::string(rating_roles()[r].name)] = {columns.selector_of(r)};
  }
}

constexpr std::string_view kAlwaysPrefix = "is always ";

class FirstLines {
 public:
  FirstLines(Records records, const Columns& ratings, const Columns& triples, bool has_label)
      : records_(std::move(records)), ratings_(ratings), triples_(triples), has_label_(has_label) {
    const bool has_header = ratings.header_line > 0 || triples.header_line > 0;
    if (has_header && !records_.empty()) records_.erase(records_.begin());
    for (size_t c = 0; c < std::min(ratings.count, kMaxUnnamedColumns); ++c) {
      columns_.emplace_back(records_, c);
    }
  }

  DetectedFormat detect() const {
    const size_t count = ratings_.count;
    if (triples_.by_name) return make_format(Content::triples, triples_);
    if (ratings_.by_name) return ratings_or_clicks();
    const bool ids = columns_[0].are_ids() && columns_[1].are_ids();
    if (count == 2) return format_of_two_columns(ids);
    if (count > kMaxUnnamedColumns || !ids || has_label_)
      return make_format(Content::table, ratings_);
    if (begins_with_time()) return format_after_time_column();
    if (ends_in_class() || has_amounts()) return make_format(Content::table, ratings_);
    // A header that does not mention users, above numeric columns, indicates a table:
    // `age,town,price`.
    const bool named_as_rating = has_rating_name();
    const bool header_suggests_table = ratings_.header_line > 0 && !named_as_rating &&
                                       has_numbers() && !columns_[2].are_unix_times();
    // A header that names a rating column outweighs missing values in that column.
    if (!(named_as_rating && ratings_.header_line > 0) && !columns_[2].are_numbers()) {
      if (columns_[2].are_dates() && !header_suggests_table)
        return with_positions({0, 1, Columns::kNone});
      return make_format(count == 3 && !header_suggests_table ? Content::triples : Content::table,
                         triples_);
    }
    if (header_suggests_table) {
      DetectedFormat format = make_format(Content::table, ratings_);
      format.ambiguous = true;
      return format;
    }
    DetectedFormat format =
        third_column_holds_tails() ? make_format(Content::triples, triples_) : ratings_or_clicks();
    format.ambiguous = count == 3 && columns_[0].are_numbers() && columns_[1].are_numbers();
    return format;
  }

  bool is_regular() const {
    return ratings_.count > 1 && nearly_all(records_, [&](const std::vector<std::string>& r) {
             return r.size() == ratings_.count;
           });
  }

  DetectedFormat make_format(Content content, const Columns& columns) const {
    DetectedFormat format;
    format.content = content;
    format.columns = columns;
    for (const size_t position : columns.positions) {
      const bool present = !records_.empty() && position < records_[0].size();
      format.sample_values.push_back(present ? records_[0][position] : "");
    }
    return format;
  }

 private:
  // Unless its header identifies the roles, a ratings file has at most a user, an item, a rating, a
  // time and a cross-validation fold.
  static constexpr size_t kMaxUnnamedColumns = 5;

  bool has_rating_name() const {
    return ratings_.positions[2] != Columns::kNone &&
           position_by_usual_name({ratings_.names[2]}, rating_roles()[2].usual_names) == 0;
  }

  bool has_numbers() const {
    return std::any_of(columns_.begin(), columns_.begin() + 3,
                       [](const DetectedColumn& c) { return c.are_numbers(); });
  }
  bool has_amounts() const {
    return std::any_of(columns_.begin(), columns_.begin() + 3,
                       [](const DetectedColumn& c) { return c.are_amounts(); });
  }

  // The file has users and items. It holds ratings if a numeric column is plausible as such.
  DetectedFormat ratings_or_clicks() const {
    const size_t position = ratings_.positions[2];
    if (position == Columns::kNone) return make_format(Content::clicks, ratings_);
    const DetectedColumn values(records_, position);
    std::string why;
    if (values.are_numbers() && !values.constant_value().empty()) {
      why = std::string(kAlwaysPrefix) + std::string(values.constant_value());
    } else if (!(ratings_.header_line > 0 && has_rating_name()) &&
               (values.exceeds_rating_scale() || is_time_or_count_name(ratings_.names[2]))) {
      why = "does not look like ratings";
    }
    DetectedFormat format = make_format(why.empty() ? Content::ratings : Content::clicks, ratings_);
    format.why_not_ratings = why;
    return format;
  }

  // Two columns hold either clicks or a table, such as texts and their classes.
  DetectedFormat format_of_two_columns(bool ids) const {
    const DetectedColumn &first = columns_[0], &last = columns_[1];
    const bool classes = last.are_classes() && (first.are_mostly_unique() || first.is_prose());
    if (ids && !classes && !(first.are_classes() && last.is_prose())) {
      return make_format(Content::clicks, ratings_);
    }
    DetectedFormat format = make_format(Content::table, ratings_);
    format.ambiguous = ids;
    return format;
  }

  // Whether a time precedes the user and the item, as in `1997-09-20 03:05:10,ann,dune`.
  bool begins_with_time() const {
    const DetectedColumn &time = columns_[0], &user = columns_[1], &item = columns_[2];
    if (ratings_.header_line > 0 || !item.are_ids() || item.are_classes()) return false;
    const bool words = !user.are_numbers() && !item.are_numbers();
    return time.are_date_times() || (words && (time.are_dates() || time.are_unix_times()));
  }
  DetectedFormat format_after_time_column() const {
    const bool has_rating = columns_.size() > 3 && columns_[3].are_numbers() &&
                            !columns_[3].exceeds_rating_scale() &&
                            columns_[3].constant_value().empty();
    return with_positions({1, 2, has_rating ? 3 : Columns::kNone});
  }

  DetectedFormat with_positions(std::vector<size_t> positions) const {
    Columns columns = ratings_;
    columns.positions = std::move(positions);
    const bool has_rating = columns.positions[2] != Columns::kNone;
    DetectedFormat format = make_format(has_rating ? Content::ratings : Content::clicks, columns);
    name_columns(format);
    return format;
  }

  // Whether the last column is a class: one of two words after three columns (`41,Bath,2.5,yes`),
  // or, after two columns, one of a few words that occur nowhere else (`f,1970,yes`).
  bool ends_in_class() const {
    if (ratings_.count == 3) {
      const bool table =
          ratings_.header_line > 0 || columns_[0].are_dates() || columns_[1].are_numbers();
      return table && !columns_[2].are_numbers() && columns_[2].are_classes() &&
             !columns_[2].shares_value_with(columns_[0]);
    }
    std::set<std::string> last;
    for (const std::vector<std::string>& r : records_) {
      if (r.size() == ratings_.count && last.size() < 3) last.insert(r.back());
    }
    return last.size() == 2 && !is_number(*last.begin());
  }

  // Whether the numbers in the third column are the tails of triples and not ratings: one has a
  // leading zero, or there are far more distinct values than in the second column.
  bool third_column_holds_tails() const {
    constexpr size_t kMinDistinctTails = 100, kMinTailsPerRelation = 16;
    if (columns_[2].are_unix_times() && !columns_[0].are_unix_times()) return false;
    std::set<std::string> second, third;
    for (const std::vector<std::string>& r : records_) {
      if (r.size() < 3) continue;
      const bool is_integer = r[2].find_first_not_of("0123456789") == std::string::npos;
      if (!is_integer) return false;
      if (plain_id(r[2]) == Dictionary::kNone) return true;
      second.insert(r[1]);
      third.insert(r[2]);
    }
    return third.size() > std::max(kMinDistinctTails, kMinTailsPerRelation * second.size());
  }

  Records records_;
  std::vector<DetectedColumn> columns_;  // at most the first kMaxUnnamedColumns
  const Columns& ratings_;
  const Columns& triples_;
  const bool has_label_;  // a column is named like a label
};

std::string head_of(std::span<const std::string> files) {
  Chunks first(files[0]);
  return head_of_files(first, files.subspan(1));
}

// Whether all ratings in a large prefix of the files are equal.
bool all_ratings_equal(const std::vector<std::string>& files, const Columns& columns) {
  constexpr size_t kMaxBytes = 256 << 20;
  const size_t position = columns.positions[2];
  std::optional<float> common_value;
  size_t bytes = 0;
  for (const std::string& path : files) {
    Chunks file(path);
    file.cut_at_records(columns.form);
    TextBuffer chunk;
    while (bytes < kMaxBytes && file.next(chunk)) {
      bytes += chunk.size();
      RecordReader reader(chunk.text(), columns.form);
      while (next_record(reader)) {
        float value = 0;
        if (position >= reader.columns().size() ||
            !number::is_float(reader.columns()[position], value)) {
          continue;
        }
        if (value != common_value.value_or(value)) return false;
        common_value = value;
      }
    }
  }
  return true;
}

}  // namespace

bool is_time_or_count_name(const std::string& name) {
  return is_time_name(name) || position_by_usual_name({name}, kCountColumnNames) == 0;
}

DetectedFormat detect_text_format(std::string_view head) {
  const size_t last = head.rfind('\n');
  const std::string_view complete_lines = last == head.npos ? head : head.substr(0, last + 1);
  DetectedFormat format;
  const Records words = records_of(complete_lines, {});
  if (is_libsvm(words)) {
    format.content = Content::libsvm;
    format.two_classes = has_two_labels(words);
    return format;
  }
  const Columns ratings = find_columns(complete_lines, rating_roles(), {}, ""),
                triples = find_columns(complete_lines, triple_roles(), {}, "");
  const bool has_label = ratings.header_line > 0 && ratings.count > 2 &&
                         find_columns(complete_lines, table_roles(), {}, "").by_name;
  const FirstLines first_lines(records_of(complete_lines, ratings.form), ratings, triples,
                               has_label);
  const bool text = is_mostly_letters(complete_lines);
  if (first_lines.is_regular() && !(text && ratings.form.separator == ' ' && ratings.count > 3)) {
    return first_lines.detect();
  }
  if (text || is_prose(complete_lines)) {
    format.content = Content::text;
    format.sample_values = {common_word(words)};
  }
  return format;
}

DetectedFormat detect_file_format(const std::string& path) {
  const std::vector<std::string> files = listed_files(path);
  const std::string text = head_of(files);
  const std::string_view head = text;
  if (head.empty()) throw Error(path + " is empty");
  if (head.find('\0') != head.npos) {
    throw Error(path + " is not a text file; image data need a job file (see examples/)");
  }
  // Prose may begin with a bracket too, as in "[Chapter 1]", but JSON has no letter after it.
  const size_t first = head.find_first_not_of(" \t\r\n");
  const std::string_view start = head.substr(std::min(first, head.size()), 2);
  if (start.starts_with('{') ||
      (start.starts_with('[') && !std::isalpha(static_cast<unsigned char>(start.back())))) {
    throw Error(path +
                " is JSON, but does not have one object per line; convert it with `jq -c '.[]'`");
  }
  DetectedFormat format = detect_text_format(head);
  // Equal ratings in the first lines prove nothing, because the file may be sorted by rating.
  if (format.why_not_ratings.starts_with(kAlwaysPrefix) &&
      !all_ratings_equal(files, format.columns)) {
    format.content = Content::ratings;
    format.why_not_ratings.clear();
  }
  return format;
}

DetectedFormat detect_ratings_format(const std::string& path, const DetectedFormat& seen,
                                     const ColumnNames& asked, bool clicks) {
  const bool known = seen.content == Content::ratings || seen.content == Content::clicks;
  DetectedFormat format = seen;
  if (!known || !asked.empty()) {
    const std::string head = head_of(listed_files(path));
    const Columns columns = find_columns(head, rating_roles(), asked, path);
    if (asked.empty() && columns.header_line > 0 && columns.count > 3 && !seen.ambiguous) {
      throw Error(
          fmt::format("{} has {} columns, and their names do not identify the user and item "
                      "columns; set data.columns.user and data.columns.item",
                      path, columns.count));
    }
    format = FirstLines(records_of(head, columns.form), columns, columns, false)
                 .make_format(Content::ratings, columns);
  }
  format.ambiguous = false;
  std::vector<size_t>& positions = format.columns.positions;
  // Naming only the user and item columns does not mean that the file has no ratings.
  const size_t rating =
      seen.content == Content::ratings ? seen.columns.positions[2] : Columns::kNone;
  const bool rating_is_unassigned =
      rating != Columns::kNone && rating != positions[0] && rating != positions[1];
  if (!clicks && positions[2] == Columns::kNone && rating_is_unassigned) {
    positions[2] = rating;
    format.columns.names[2] = seen.columns.names[2];
    format.named["rating"] = {format.columns.selector_of(2)};
  }
  if (clicks && asked.empty()) {
    positions[2] = Columns::kNone;
    name_columns(format);
  }
  const bool has_rating =
      !clicks && positions[2] != Columns::kNone && positions[2] < format.columns.count;
  format.content = has_rating ? Content::ratings : Content::clicks;
  format.why_not_ratings.clear();
  return format;
}

}  // namespace hemiola
