#include "data/tabular/libsvm.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cstring>

#include "data/files/number.h"
#include "data/hold_out.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/number_text.h"

namespace hemiola {
namespace {

using number::is_blank;

// Parses the lines of one chunk. Writes entries without checking for room: text.size() / 4 + 1
// entries are enough, because the shortest one, " 1:1", has four characters.
class LibsvmParser {
 public:
  LibsvmParser(std::string_view text, const LibsvmOptions& options, LibsvmPart& part)
      : text_(text), end_(text.data() + text.size()), options_(options), part_(part) {}

  void parse() {
    const char* at = skip_byte_order_mark(text_).data();
    while (at != end_) {
      const size_t used = used_;
      const uint64_t index_end = index_end_;
      const bool all_ones = part_.all_ones;
      at = parse_line(at);
      if (at == nullptr) {
        if (!part_.skip({part_.lines + 1, std::move(error_)}, options_.skip_bad)) break;
        used_ = used, index_end_ = index_end, part_.all_ones = all_ones;
        at = next_line(line_);
      }
      ++part_.lines;
    }
    part_.nonzeros = used_;
    const uint64_t first = options_.first_index;
    part_.features = static_cast<uint32_t>(index_end_ > first ? index_end_ - first : 0);
  }

 private:
  const char* parse_line(const char* at) {
    line_ = at;
    at = skip_blanks(at);
    if (at_line_end(at)) return next_line(at);
    float label = 0;
    const char* after = number::parse_float(at, end_, label);
    if (!after || !at_column_end(after)) return bad_label(at);
    const size_t begin = used_;
    at = parse_entries(after);
    if (at == nullptr) return nullptr;
    if (!ascending_ && !sort_entries(begin)) return nullptr;
    record_label(label);
    part_.label.push_back(label);
    part_.lengths.push_back(static_cast<uint32_t>(used_ - begin));
    return next_line(at);
  }

  const char* parse_entries(const char* at) {
    uint32_t* const index = part_.index.data();
    float* const value = part_.value.data();
    const uint64_t first = options_.first_index;
    const uint64_t max_index = options_.max_index;
    uint64_t bound = 0;  // the last index as in the file, plus one
    bool ones = true;
    ascending_ = true;
    size_t n = used_;
    for (;;) {
      at = skip_blanks(at);
      if (at_line_end(at)) break;
      uint64_t i = 0;
      const char* p = number::parse_uint(at, end_, i);
      if (!p || p == end_ || *p != ':') return bad_entry(at);
      if (i < first || i > max_index) return bad_index(at, p);
      ++p;
      float v = 1;
      if (end_ - p > 1 && *p == '1' && is_blank(p[1])) {
        ++p;
      } else {
        const char* number = p;
        p = number::parse_float(p, end_, v);
        if (!p || !at_column_end(p)) return bad_value(at, number);
        ones &= v == 1;
      }
      index[n] = static_cast<uint32_t>(i - first);
      value[n] = v;
      ++n;
      ascending_ &= i >= bound;
      bound = i + 1;
      at = p;
      index_end_ = std::max(index_end_, bound);
    }
    used_ = n;
    part_.all_ones &= ones;
    return at;
  }

  bool sort_entries(size_t begin) {
    std::vector<std::pair<uint32_t, float>> row;
    for (size_t i = begin; i < used_; ++i) row.emplace_back(part_.index[i], part_.value[i]);
    std::stable_sort(row.begin(), row.end(),
                     [](const auto& a, const auto& b) { return a.first < b.first; });
    for (size_t i = 1; i < row.size(); ++i) {
      if (row[i].first != row[i - 1].first) continue;
      fail(fmt::format("index {} occurs twice in one line",
                       uint64_t{row[i].first} + options_.first_index));
      return false;
    }
    for (size_t i = 0; i < row.size(); ++i) {
      part_.index[begin + i] = row[i].first;
      part_.value[begin + i] = row[i].second;
    }
    return true;
  }

  void record_label(float label) {
    auto& seen = part_.labels_seen;
    for (const auto& s : seen) {
      if (s.first == label) return;
    }
    if (seen.size() < 3) seen.emplace_back(label, part_.lines + 1);
  }

  const char* bad_label(const char* at) {
    if (is_unusable_number(column(at))) {
      return fail("the label " + shown(column(at)) + " is not a finite number that fits a float");
    }
    return fail("expected `label index:value ...`, found " + shown_line(text_, line_));
  }

  const char* bad_entry(const char* at) {
    const std::string_view entry = column(at);
    if (entry.starts_with('-') && entry.contains(':') && entry.size() > 1 &&
        number::is_digit(entry[1])) {
      return bad_index(at, at + entry.find(':'));
    }
    uint64_t ignored = 0;
    const size_t digits = std::min(entry.find_first_not_of("0123456789"), entry.size());
    if (digits < entry.size() && entry[digits] == ':' &&
        !number::parse_uint(at, at + digits, ignored) && digits > 0) {
      return bad_index(at, at + digits);
    }
    return fail("expected `index:value`, found " + shown(entry));
  }

  const char* bad_index(const char* at, const char* after) {
    const std::string found(at, after);
    std::string text = fmt::format("index {} is out of range: indices go from {} to {}", found,
                                   options_.first_index, options_.max_index);
    if (found == "0") text += " (set data.first_index = 0 if the file counts from 0)";
    return fail(std::move(text));
  }

  const char* bad_value(const char* at, const char* number) {
    if (is_unusable_number(column(number))) {
      return fail("the value of " + shown(column(at)) +
                  " is not a finite number that fits a float");
    }
    return fail("expected `index:value`, found " + shown(column(at)));
  }

  // True for nan, inf, and numbers that are too large.
  static bool is_unusable_number(std::string_view word) {
    float ignored = 0;
    if (word.empty() || number::parse_float(word.data(), word.data() + word.size(), ignored)) {
      return false;
    }
    if (word[0] == '-' || word[0] == '+') word.remove_prefix(1);
    std::string lower(word);
    for (char& c : lower) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c;
    if (lower == "nan" || lower == "inf" || lower == "infinity") return true;
    return !lower.empty() && number::is_digit(lower[0]) && number::is_digit(lower.back()) &&
           lower.find_first_not_of("0123456789.e+-") == std::string::npos;
  }

  const char* skip_blanks(const char* at) const {
    while (at != end_ && is_blank(*at)) ++at;
    return at;
  }

  // True at the end of the line, or where a comment starts.
  bool at_line_end(const char* at) const {
    return at == end_ || *at == '\n' || *at == '#' ||
           (*at == '\r' && (at + 1 == end_ || at[1] == '\n'));
  }

  bool at_column_end(const char* at) const { return at_line_end(at) || is_blank(*at); }

  std::string_view column(const char* at) const {
    const char* p = at;
    while (!at_column_end(p)) ++p;
    return {at, static_cast<size_t>(p - at)};
  }

  const char* next_line(const char* at) const {
    if (at != end_ && *at == '\n') return at + 1;
    const void* newline = std::memchr(at, '\n', static_cast<size_t>(end_ - at));
    return newline == nullptr ? end_ : static_cast<const char*>(newline) + 1;
  }

  std::nullptr_t fail(std::string text) {
    error_ = std::move(text);
    return nullptr;
  }

  std::string_view text_;
  const char* end_;
  const char* line_ = nullptr;
  std::string error_;
  const LibsvmOptions& options_;
  LibsvmPart& part_;
  size_t used_ = 0;         // the number of entries written to `part_`
  uint64_t index_end_ = 0;  // the largest index as in the file, plus one
  bool ascending_ = true;
};

// Joins the parts, in file order.
class LibsvmJoiner {
 public:
  // `held_out` receives the held-out rows. If it is null, all rows go into `all`.
  LibsvmJoiner(const LibsvmOptions& options, SparseExamples& all, SparseExamples* held_out)
      : options_(options), all_(all), held_out_(held_out) {}

  // Call this before appending the parts of a file. `path` is named in error messages.
  void begin(const std::string& path) { path_ = path; }

  void append(const LibsvmPart& part) {
    if (!part.all_ones) {
      for (SparseExamples* to : {&all_, held_out_}) {
        if (!to || !to->value.empty()) continue;
        to->value.resize(to->index.size());
        std::fill(to->value.begin(), to->value.end(), 1.0F);
      }
      has_values_ = true;
    }
    if (held_out_) {
      size_t entry = 0;
      for (size_t r = 0; r < part.label.size(); entry += part.lengths[r++]) {
        const bool is_held =
            is_held_out(rows_ + r, content_hash(part, r, entry), options_.hold_out);
        append(part, r, 1, entry, part.lengths[r], is_held ? *held_out_ : all_);
      }
    } else {
      append(part, 0, part.label.size(), 0, part.nonzeros, all_);
    }
    rows_ += part.label.size();
    all_.features = std::max(all_.features, part.features);
    if (options_.classify) check_labels(part);
  }

  std::optional<Classes> finish(const std::string& path) {
    if (rows_ == 0) throw Error(path + " holds no examples");
    if (held_out_) held_out_->features = all_.features;
    if (!options_.classify) return {};
    const Classes found = options_.classes ? *options_.classes : classes();
    for (SparseExamples* set : {&all_, held_out_}) {
      if (!set) continue;
      for (float& label : set->label) label = label == found.positive ? 1.0F : -1.0F;
    }
    return found;
  }

 private:
  // The hash includes the values, because dense examples all have the same indices.
  static uint64_t content_hash(const LibsvmPart& part, size_t row, size_t entry) {
    const size_t bytes = part.lengths[row] * sizeof(float);
    const auto hash = [&](const auto& column) {
      return hash_of({reinterpret_cast<const char*>(column.data() + entry), bytes});
    };
    return mix(hash(part.index), hash(part.value), std::bit_cast<uint32_t>(part.label[row]));
  }

  void append(const LibsvmPart& part, size_t row, size_t rows, size_t entry, size_t entries,
              SparseExamples& to) const {
    uint64_t offset = to.offset.back();
    for (size_t r = row; r < row + rows; ++r) to.offset.push_back(offset += part.lengths[r]);
    to.index.append({part.index.data() + entry, entries});
    if (has_values_) to.value.append({part.value.data() + entry, entries});
    to.label.append({part.label.data() + row, rows});
  }

  void check_labels(const LibsvmPart& part) {
    for (const auto& [label, line] : part.labels_seen) {
      const auto same = [l = label](const auto& s) { return s.first == l; };
      if (std::any_of(seen_.begin(), seen_.end(), same)) continue;
      seen_.emplace_back(label, part.lines_before + line);
      if (labels_fit()) continue;
      throw_line_error(path_, part.lines_before, LineError{line, bad_class_text(label)});
    }
  }

  // Whether all labels seen so far belong to one permitted pair of classes.
  bool labels_fit() const {
    if (options_.classes) return all_in(*options_.classes);
    return all_in({-1, 1}) || all_in({0, 1}) || all_in({1, 2});
  }

  bool all_in(Classes c) const {
    return std::all_of(seen_.begin(), seen_.end(), [c](const auto& s) {
      return s.first == c.negative || s.first == c.positive;
    });
  }

  std::string bad_class_text(float label) const {
    std::string text = "the label " + number_text(label) + " is not a class: ";
    if (options_.classes) {
      text += "the training data have " + number_text(options_.classes->negative) + " and " +
              number_text(options_.classes->positive);
    } else {
      text += "expected two classes, written as -1 and 1, 0 and 1, or 1 and 2";
    }
    if (seen_.size() > 1) {
      text += fmt::format("; line {} has the label {}", seen_.front().second,
                          number_text(seen_.front().first));
    }
    return text;
  }

  Classes classes() const {
    for (const Classes c : {Classes{-1, 1}, Classes{0, 1}, Classes{1, 2}}) {
      if (all_in(c)) return c;
    }
    HEMIOLA_CHECK(!"labels were checked as they came");
    return {};
  }

  std::string path_;
  const LibsvmOptions& options_;
  SparseExamples& all_;
  SparseExamples* const held_out_;
  std::vector<std::pair<float, uint64_t>> seen_;  // each distinct label and its first line
  uint64_t rows_ = 0;
  bool has_values_ = false;  // some value is not 1
};

std::optional<Classes> read_libsvm_files(const std::string& list, const LibsvmOptions& options,
                                         const Runner& run, SparseExamples& into,
                                         SparseExamples* held_out, SkippedLines& skipped) {
  if (options.max_index == UINT32_MAX) throw Error("max_index can be at most 4294967294");
  LibsvmJoiner joiner(options, into, held_out);
  for (const std::string& path : listed_files(list)) {
    Chunks file(path);
    joiner.begin(path);
    const uint64_t lines = parse_lines<LibsvmPart>(
        file, run,
        [&](std::string_view text, bool, LibsvmPart& part) { parse_libsvm(text, options, part); },
        [&](const LibsvmPart& part) { joiner.append(part); }, &skipped);
    if (lines == 0) throw Error(path + " is empty");
  }
  return joiner.finish(list);
}

}  // namespace

void declare(Settings& s, LibsvmOptions& o) {
  s.add("data.first_index", o.first_index, "number of the first feature in the file")
      .from(0, 1)
      .only("data.kind=libsvm");
}

void SparseExamples::disable_read_ahead() const {
  offset.bytes().disable_read_ahead(), label.bytes().disable_read_ahead();
  index.bytes().disable_read_ahead(), value.bytes().disable_read_ahead();
}

void SparseExamples::fetch(std::span<const Rows> rows) const {
  for (const auto& [begin, end] : rows) offset.fetch(begin, end + 1), label.fetch(begin, end);
  for (const auto& [begin, end] : rows) {
    index.fetch(offset[begin], offset[end]);
    if (!value.empty()) value.fetch(offset[begin], offset[end]);
  }
}

void SparseExamples::check(std::span<const Rows> rows) const {
  for (const auto& [begin, end] : rows) {
    offset.check(begin, end + 1), label.check(begin, end);
    index.check(offset[begin], offset[end]);
    if (!value.empty()) value.check(offset[begin], offset[end]);
  }
}

void parse_libsvm(std::string_view chunk, const LibsvmOptions& options, LibsvmPart& part) {
  part.lengths.clear();
  part.label.clear();
  part.labels_seen.clear();
  part.nonzeros = 0;
  part.all_ones = true;
  part.features = 0;
  static_cast<PartLines&>(part) = {};
  const size_t room = chunk.size() / 4 + 1;
  if (part.index.size() < room) {
    part.index.resize(room);
    part.value.resize(room);
  }
  LibsvmParser(chunk, options, part).parse();
}

LibsvmFile read_libsvm(const std::string& path, const LibsvmOptions& options, const Runner& run) {
  LibsvmFile file;
  if (options.to_score) file.skipped.gaps.emplace();
  file.classes = read_libsvm_files(path, options, run, file.examples, nullptr, file.skipped);
  return file;
}

std::optional<Classes> read_libsvm(const std::string& train, const std::string& test,
                                   const LibsvmOptions& options, const Runner& run,
                                   SparseSplit& into) {
  LibsvmOptions file_options = options;
  const bool holds_out = test.empty() && options.hold_out > 0;
  file_options.classes = read_libsvm_files(train, file_options, run, into.train,
                                           holds_out ? &into.test : nullptr, into.skipped);
  if (!test.empty()) read_libsvm_files(test, file_options, run, into.test, nullptr, into.skipped);
  return file_options.classes;
}

}  // namespace hemiola
