#include "data/ratings/ratings_part.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cstring>
#include <limits>

#include "data/files/number.h"

namespace hemiola {
namespace {

// The rating of a line that has none.
constexpr float kClick = std::numeric_limits<float>::infinity();

// A fast path for the common case of purely numeric lines that start with user, item and rating. It
// is several times as fast as RecordReader and gives the same values.
class NumericLineParser {
 public:
  NumericLineParser(std::string_view text, const RatingsForm& form, RatingsPart& part)
      : text_(text),
        end_(text.data() + text.size()),
        separator_(form.columns.form.separator),
        form_(form),
        part_(part) {}

  static bool applies_to(std::string_view text, const RatingsForm& form) {
    const std::vector<size_t>& positions = form.columns.positions;
    return positions == std::vector<size_t>{0, 1, 2} &&
           !(form.columns.form.quotes && std::memchr(text.data(), '"', text.size()));
  }

  // Returns the rest of the text, from the first line that the fast path cannot parse.
  std::string_view read() {
    const char* at = text_.data();
    while (at != end_) {
      const char* next = parse_line(at);
      if (next == nullptr) break;
      at = next;
      ++part_.lines;
    }
    return text_.substr(static_cast<size_t>(at - text_.data()));
  }

 private:
  // The parsing methods return the position after what they have read, or null if it is invalid.
  const char* parse_line(const char* at) {
    uint32_t user = 0, item = 0;
    float value = kClick;
    if (*at == '\n') return at + 1;
    if (!(at = parse_id(at, user)) || !(at = skip_separator(at)) || !(at = parse_id(at, item)))
      return nullptr;
    if (!form_.options.clicks || !at_line_end(at)) {
      if (!(at = skip_separator(at))) return nullptr;
      if (!(at = number::parse_float(at, end_, value)) || !at_column_end(at)) return nullptr;
    }
    bool test = form_.test;
    if (form_.options.fold_column > 0) {
      int32_t fold = 0;
      if (!(at = read_fold(at, fold))) return nullptr;
      test = fold == form_.options.test_fold;
    }
    Ratings& to = test ? part_.split.test : part_.split.train;
    to.user.push_back(user);
    to.item.push_back(item);
    to.value.push_back(value);
    return next_line(at);
  }

  const char* parse_id(const char* at, uint32_t& out) {
    uint64_t number = 0;
    const char* after = number::parse_uint(at, end_, number);
    if (!after || number >= UINT32_MAX || (*at == '0' && after - at > 1)) return nullptr;
    out = static_cast<uint32_t>(number);
    return after;
  }

  const char* skip_separator(const char* at) const {
    if (at == end_) return nullptr;
    if (separator_ == ' ') {
      if (!number::is_blank(*at)) return nullptr;
      while (at != end_ && number::is_blank(*at)) ++at;
      return at;
    }
    if (*at != separator_) return nullptr;
    if (separator_ != ':') return at + 1;
    return end_ - at > 1 && at[1] == ':' ? at + 2 : nullptr;
  }

  // `at` points just after the third column.
  const char* read_fold(const char* at, int32_t& fold) {
    for (uint32_t c = 3; c < form_.options.fold_column; ++c) {
      if (!(at = skip_separator(at))) return nullptr;
      if (c + 1 == form_.options.fold_column) break;
      while (!at_column_end(at)) ++at;
    }
    uint64_t value = 0;
    const char* after = number::parse_uint(at, end_, value);
    if (!after || !at_column_end(after) || value > INT32_MAX) return nullptr;
    fold = static_cast<int32_t>(value);
    add_fold(part_.folds, fold);
    return after;
  }

  bool at_line_end(const char* at) const {
    return at == end_ || *at == '\n' || (*at == '\r' && (at + 1 == end_ || at[1] == '\n'));
  }
  bool at_column_end(const char* at) const { return at_line_end(at) || skip_separator(at); }

  const char* next_line(const char* at) const {
    if (at != end_ && *at == '\n') return at + 1;
    const void* newline = std::memchr(at, '\n', static_cast<size_t>(end_ - at));
    return newline == nullptr ? end_ : static_cast<const char*>(newline) + 1;
  }

  const std::string_view text_;
  const char* const end_;
  const char separator_;
  const RatingsForm& form_;
  RatingsPart& part_;
};

// The general parser, for lines of any form.
class RatingRecordParser {
 public:
  RatingRecordParser(std::string_view text, const RatingsForm& form, RatingsPart& part)
      : form_(form),
        part_(part),
        reader_(text, form.columns.form, part.lines),
        users_(users_of(part.split)),
        items_(items_of(part.split)) {}

  void read() {
    while (next_record(reader_)) {
      const std::string error = add(reader_.columns());
      if (error.empty()) continue;
      if (reader_.text().find_first_of("#%") == 0) {
        part_.more_comments.push_back(reader_.line());
      } else if (!part_.skip({reader_.line(), error}, form_.options.skip_bad)) {
        return;
      }
    }
    part_.lines = reader_.lines();
  }

 private:
  // Returns an error message, or an empty string on success.
  std::string add(std::span<const std::string_view> columns) {
    const std::vector<size_t>& positions = form_.columns.positions;
    std::string_view texts[3];
    for (int r = 0; r < 3; ++r) {
      if (positions[r] >= columns.size() && r == 2 && form_.options.clicks) break;
      if (positions[r] >= columns.size()) return expected();
      if (form_.options.to_score && r == 2 && columns[positions[r]].empty()) break;
      texts[r] = columns[positions[r]];
      // Names are saved one per line, so they must not contain a line break.
      if (texts[r].empty() || texts[r].find('\n') != texts[r].npos) return expected();
    }
    float value = kClick;
    if (!texts[2].empty() && !number::is_float(texts[2], value)) return bad_rating(texts[2]);
    bool test = form_.test;
    if (form_.options.fold_column > 0) {
      const std::string column = fmt::format(" in column {}", form_.options.fold_column);
      if (form_.options.fold_column - 1 >= columns.size())
        return "expected a fold" + column + found();
      const std::string_view text = columns[form_.options.fold_column - 1];
      const uint32_t fold = plain_id(text);
      if (fold > INT32_MAX) {
        return "expected a fold (a whole number)" + column + ", found " + shown(text);
      }
      add_fold(part_.folds, static_cast<int32_t>(fold));
      test = static_cast<int32_t>(fold) == form_.options.test_fold;
    }
    const uint32_t user = users_.row_of(texts[0]), item = items_.row_of(texts[1]);
    Ratings& to = test ? part_.split.test : part_.split.train;
    to.user.push_back(user);
    to.item.push_back(item);
    to.value.push_back(value);
    return {};
  }

  std::string bad_rating(std::string_view text) const {
    double value = 0;
    const char* end = text.data() + text.size();
    const auto [after, error] = std::from_chars(text.data(), end, value);
    if (after != end || error == std::errc::invalid_argument) return expected();
    return "the rating " + shown(text) + " is not a finite number that fits a float";
  }

  std::string found() const { return ", found " + shown(reader_.text()); }
  std::string expected() const { return "expected `" + form_.columns.expected() + "`" + found(); }

  const RatingsForm& form_;
  RatingsPart& part_;
  RecordReader reader_;
  IdColumn users_, items_;
};

void clear(RatingsPart& part) {
  RatingsSplit& split = part.split;
  for (Ratings* r : {&split.train, &split.test}) r->user.clear(), r->item.clear(), r->value.clear();
  split.user_names.clear();
  split.item_names.clear();
  part.folds.clear();
  static_cast<PartLines&>(part) = {};
}

}  // namespace

void add_fold(std::vector<int32_t>& folds, int32_t fold) {
  if (folds.size() < kMaxListedFolds && (folds.empty() || folds.back() != fold) &&
      !std::ranges::contains(folds, fold)) {
    folds.push_back(fold);
  }
}

IdColumn users_of(RatingsSplit& split) {
  return {split.train.user, split.test.user, split.user_names};
}
IdColumn items_of(RatingsSplit& split) {
  return {split.train.item, split.test.item, split.item_names};
}

void parse_ratings(std::string_view text, bool file_begin, const RatingsForm& form,
                   RatingsPart& part) {
  clear(part);
  if (file_begin) text = skip_header(text, form.columns, part.lines);
  if (NumericLineParser::applies_to(text, form)) text = NumericLineParser(text, form, part).read();
  RatingRecordParser(text, form, part).read();
}

}  // namespace hemiola
