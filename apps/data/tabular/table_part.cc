#include "data/tabular/table_part.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <deque>
#include <string>

namespace hemiola {
namespace {

using Kind = TableColumn::Kind;

class TableParser {
 public:
  TableParser(std::string_view text, const TableForm& form, TablePart& part)
      : form_(form), part_(part), reader_(text, form.layout.file.form, part.lines) {}

  void parse() {
    while (next_record(reader_)) {
      std::string error = add(reader_.columns());
      if (error.empty()) continue;
      if (!part_.skip({reader_.line(), std::move(error)}, form_.options.skip_bad)) return;
    }
    part_.lines = reader_.lines();
  }

 private:
  // Returns an error message, or an empty string on success.
  std::string add(std::span<const std::string_view> record) {
    const TablePlan& plan = form_.plan;
    const TableLayout& layout = form_.layout;
    if (record.size() != layout.file.count) {
      return fmt::format("expected {} columns, found {}: {}", layout.file.count, record.size(),
                         shown(reader_.text()));
    }
    const size_t begin = part_.index.size();
    float label = kMissingValue;
    words_.clear(), word_positions_.clear();
    for (size_t place = 0; place < layout.columns.size(); ++place) {
      const TableColumn& column = plan.columns[layout.columns[place]];
      const std::string_view cell = place < record.size() ? record[place] : std::string_view();
      add_numbers(cell, column);
      if (column.kind == Kind::code && !form_.is_training_file && !is_missing(cell)) {
        add_word(column.name, '=', code_as_in_training(column.name, cell));
      } else if (column.kind == Kind::category || column.kind == Kind::code) {
        add_word(column.name, '=', is_missing(cell) ? "" : cell);
      } else if (column.kind == Kind::text) {
        add_words(column.name, cell);
      } else if (column.kind == Kind::label && !read_label(cell, label)) {
        label = kMissingValue;
        if (form_.options.to_score) continue;
        part_.index.resize(begin), part_.value.resize(begin);
        return label_problem(column.name, cell);
      }
    }
    look_up_words();
    if (form_.options.hold_out > 0) part_.content.push_back(hash_of(reader_.text()));
    part_.end.push_back(part_.index.size());
    part_.label.push_back(label);
    return {};
  }

  void add_feature(uint32_t feature, float value) {
    part_.index.push_back(feature);
    part_.value.push_back(value);
  }

  void add_numbers(std::string_view text, const TableColumn& column) {
    if (column.encodings.empty()) return;
    float values[TableColumn::kMaxEncodings];
    const bool is_present = column.read(text, values);
    if (!is_present && !is_missing(text) && part_.unreadable++ == 0) {
      part_.first_unreadable = column.name + "=" + std::string(text);
    }
    for (size_t i = 0; i < column.encodings.size(); ++i) {
      const NumericEncoding& encoding = column.encodings[i];
      if (encoding.knots.empty()) {
        add_feature(encoding.first, is_present ? values[i] : kMissingValue);
      } else if (is_present) {
        add_knot_weights(encoding, values[i]);
      } else {
        add_feature(encoding.first + static_cast<uint32_t>(encoding.knots.size()), 1);
      }
    }
  }

  void add_knot_weights(const NumericEncoding& encoding, float value) {
    // Like std::upper_bound, but without unpredictable branches.
    const float* const knots = encoding.knots.data();
    size_t at = 0, left = encoding.knots.size();
    while (left > 1) {
      const size_t half = left / 2;
      at += knots[at + half - 1] <= value ? half : 0;
      left -= half;
    }
    at += knots[at] <= value;  // the first knot that is larger
    const auto feature = encoding.first + static_cast<uint32_t>(at);
    if (at == 0) {
      ++part_.clamped[encoding.first];
      return add_feature(feature, 1);
    }
    if (at == encoding.knots.size()) {
      if (value > knots[at - 1]) ++part_.clamped[encoding.first];
      return add_feature(feature - 1, 1);
    }
    const float weight = (value - knots[at - 1]) / (knots[at] - knots[at - 1]);
    add_feature(feature - 1, 1 - weight);
    if (weight > 0) add_feature(feature, weight);
  }

  // Codes are integers, but pandas writes 150 as "150.0" if the column has a missing value. That
  // may have happened to the training file, or to the file that is tested or scored.
  std::string code_as_in_training(const std::string& column, std::string_view code) const {
    const std::string given(code);
    if (form_.names.find(column + "=" + given) != Dictionary::kNone) return given;
    return given.ends_with(".0") ? given.substr(0, given.size() - 2) : given + ".0";
  }

  // Adds an entry for a feature such as "job=painter". look_up_words() fills in its number later.
  void add_word(std::string_view column, char separator, std::string_view text) {
    if (words_.size() == word_texts_.size()) word_texts_.emplace_back();
    std::string& name = word_texts_[words_.size()].assign(column);
    name.append(1, separator).append(text);
    // Names are saved one per line, so they must not contain a line break.
    if (reader_.lines() != reader_.line()) std::replace(name.begin(), name.end(), '\n', ' ');
    words_.push_back(name);
    word_positions_.push_back(part_.index.size());
    add_feature(Dictionary::kNone, 1);
  }

  // Adds an entry for each word of a text, in lower case, such as "review:good".
  void add_words(std::string_view column, std::string_view text) {
    const auto in_word = [](char c) {
      const auto byte = static_cast<unsigned char>(c);
      return byte >= 0x80 || std::isalnum(byte) != 0 || c == '\'';
    };
    for (size_t at = 0; at < text.size();) {
      if (!in_word(text[at])) {
        ++at;
        continue;
      }
      lower_.clear();
      for (; at < text.size() && in_word(text[at]); ++at) {
        lower_ += text[at] >= 'A' && text[at] <= 'Z' ? static_cast<char>(text[at] + 32) : text[at];
      }
      add_word(column, ':', lower_);
    }
  }

  void look_up_words() {
    form_.names.find_all(words_, found_);
    for (size_t w = 0; w < words_.size(); ++w) {
      uint32_t& feature = part_.index[word_positions_[w]];
      feature = found_[w];
      if (feature != Dictionary::kNone) continue;
      feature = part_.words.add(words_[w]);
      part_.new_word_positions.push_back(word_positions_[w]);
    }
  }

  // Says why read_label() has refused `text`.
  std::string label_problem(const std::string& column, std::string_view text) const {
    const bool classifies = form_.options.classify;
    std::string problem = "expected " + std::string(classifies ? "a class" : "a number") +
                          " in column `" + column + "`, found " + shown(text);
    if (classifies && !text.empty())
      problem += ", which means a missing value, so a class needs another name";
    return problem;
  }

  bool read_label(std::string_view text, float& label) {
    if (is_missing(text)) return false;
    if (!form_.options.classify) return read_amount(text, label);
    const uint32_t id = part_.classes.add(text);
    if (id == part_.class_lines.size()) part_.class_lines.push_back(reader_.line());
    label = static_cast<float>(id);
    return true;
  }

  const TableForm& form_;
  TablePart& part_;
  RecordReader reader_;
  // Scratch space for the current record.
  std::deque<std::string> word_texts_;
  std::vector<std::string_view> words_;
  std::vector<size_t> word_positions_;
  std::vector<uint32_t> found_;
  std::string lower_;
};

}  // namespace

void parse_table(std::string_view text, bool file_begin, const TableForm& form, TablePart& part) {
  part.clear();
  part.clamped.assign(form.plan.numeric_features, 0);
  if (file_begin) text = skip_header(text, form.layout.file, part.lines);
  TableParser(text, form, part).parse();
}

}  // namespace hemiola
