#include "data/tabular/table.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <numeric>
#include <optional>
#include <utility>

#include "data/hold_out.h"
#include "data/tabular/table_part.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/ascii.h"
#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/core/text/number_text.h"

namespace hemiola {
namespace {

using Kind = TableColumn::Kind;

class TableReader {
 public:
  TableReader(const TableFileOptions& options, const Runner& run, NamedExamples& into)
      : options_(options), run_(run), all_(into) {}

  // The training data must be read first.
  void read(const std::string& list, bool test) {
    const std::vector<std::string> paths = listed_files(list);
    for (size_t i = 0; i < paths.size(); ++i) {
      Chunks file(paths[i]);
      if (layouts_) {
        layouts_->advance(file);
      } else {
        make_plan(sample_table(file, std::span(paths).subspan(1)), list);
      }
      read_file(file, layouts_->current(), test);
    }
    require_examples(list, test);
  }

  // Returns whether the file has a header.
  bool score(const std::string& path, const std::vector<std::string>& classes) {
    for (const std::string& name : classes) classes_.add(name);
    plan_ = plan_from_saved_model(before_, all_.names, options_.use);
    label_ = plan_.columns[plan_.label];
    Chunks file(path);
    const TableLayout layout = layout_to_score(file);
    read_file(file, layout, true);
    require_examples(path, true);
    all_.description_suffix = notes_on_scored_file();
    // The header that is added to JSON Lines is not a line of the file.
    const bool has_header = layout.file.header_line > file.added_lines();
    if (has_header && all_.skipped.gaps)
      all_.skipped.gaps->count_as_header(layout.file.header_line);
    return has_header;
  }

  // Completes the examples. For a neural network, returns the names of the classes.
  std::vector<std::string> finish() {
    if (for_net()) keep_common_words();
    all_.train.features = all_.test.features = all_.names.size();
    ExamplesForm form;
    for (const TableColumn& column : plan_.columns) form.columns.push_back(column.form());
    form.label = label_.name;
    const std::vector<std::string> classes =
        for_net() ? order_classes() : std::vector<std::string>();
    const std::string classes_text = !options_.classify ? ""
                                     : for_net()
                                         ? fmt::format(", one of {} classes", classes.size())
                                         : make_binary_labels(form);
    all_.description_suffix = "; the label is " + label_.name + classes_text +
                              (plan_.left_out.empty() ? "" : "; without " + plan_.left_out) +
                              note_on_clamped_values();
    all_.form = form.text();
    for (SparseExamples* set : {&all_.train, &all_.test}) {
      // Categorical data often have only the value 1, in which case no values are stored.
      const BigArray<float>& values = set->value;
      if (std::all_of(values.begin(), values.end(), [](float v) { return v == 1; })) {
        set->value = {};
      }
    }
    return classes;
  }

 private:
  bool for_net() const { return options_.use == TableUse::net; }

  void read_file(Chunks& file, const TableLayout& layout, bool test) {
    const TableForm form{plan_, options_, layout, all_.names, !test};
    file.cut_at_records(layout.file.form);
    parse_lines<TablePart>(
        file, run_,
        [&](std::string_view text, bool first, TablePart& part) {
          parse_table(text, first, form, part);
        },
        [&](TablePart& part) {
          if (options_.classify) add_classes(part, file.path());
          append(part, test);
        },
        &all_.skipped);
  }

  void require_examples(const std::string& list, bool test) const {
    if ((test ? all_.test : all_.train).rows() > 0) return;
    throw Error(list + " holds no examples" +
                (all_.skipped.count > 0 ? ": " + all_.skipped.first : ""));
  }

  // The knots come from the beginning of each file, which misses most of the range of a column by
  // which a large file is sorted. A resumed run keeps its earlier knots on purpose.
  std::string note_on_clamped_values() const {
    if (options_.previous_features) return "";
    for (const TableColumn& column : plan_.columns) {
      for (const NumericEncoding& encoding : column.encodings) {
        const uint64_t percent = 100 * clamped_[encoding.first] / training_rows_;
        if (percent < 10) continue;
        return fmt::format(
            "; {} % of the values of `{}` are clamped to their range at the beginning of the file, "
            "so shuffle its lines",
            percent, encoding.name);
      }
    }
    return "";
  }

  std::string notes_on_scored_file() const {
    const auto values_are = [](uint64_t count) {
      return human_count(static_cast<double>(count)) + (count == 1 ? " value is" : " values are");
    };
    std::string notes;
    const auto add = [&](const std::string& note) { notes += (notes.empty() ? "" : "\n") + note; };
    if (unknown_ > 0) {
      add(values_are(unknown_) +
          " not in the training data and had no effect; the first: " + first_unknown_);
    }
    if (unreadable_ > 0) {
      add(values_are(unreadable_) +
          " not written like the numbers or dates of the training data, and counted as missing; "
          "the first: " +
          first_unreadable_);
    }
    const auto is_missing_label = [](float label) { return std::isnan(label); };
    if (first_class_ && std::ranges::all_of(all_.test.label, is_missing_label)) {
      add("nothing was evaluated, because the model knows none of the labels; the first: " +
          *first_class_);
    }
    return notes;
  }

  void make_plan(const TableSample& sample, const std::string& path) {
    plan_ = plan_table(sample, options_.columns, path, options_.use);
    std::vector<std::string> names;
    for (const TableColumn& column : plan_.columns) names.push_back(column.name);
    layouts_.emplace(plan_.file, std::move(names));
    label_ = plan_.columns[plan_.label];
    if (options_.previous_features) reuse_encoding(*options_.previous_features, plan_);
    for (const TableColumn& column : plan_.columns) {
      for (const NumericEncoding& encoding : column.encodings) {
        for (uint32_t f = 0; f < encoding.features(); ++f) {
          const std::string name = encoding.feature_name(encoding.first + f);
          if (all_.names.add(name) == encoding.first + f) continue;
          throw Error(fmt::format(
              "two columns of {} both give a feature the name `{}`; rename the column `{}`", path,
              name, column.name));
        }
      }
    }
  }

  // Matches the columns of a file to score with those of the model, by name if the file has a
  // header and otherwise by position. Named columns that the model does not know are left out.
  TableLayout layout_to_score(Chunks& file) {
    const std::string_view head = skip_byte_order_mark(file.head());
    TableLayout layout;
    layout.file.form = find_form(head, 3, 2);
    const uint64_t line = line_of_first_record(head, layout.file.form);
    RecordReader reader(head, layout.file.form);
    while (reader.line() < line && reader.next()) continue;
    const auto first = reader.columns();
    const size_t count = plan_.columns.size();
    if (file.added_lines() > 0 || is_header_to_score(first)) {
      layout.columns = columns_by_name(distinct_names(first), file.path());
      layout.file.header_line = reader.line();
      plan_.columns.emplace_back().kind = Kind::left_out;
    } else {
      for (size_t c = 0; c < count; ++c) {
        if (first.size() >= count || c != plan_.label) layout.columns.push_back(c);
      }
    }
    layout.file.count = layout.columns.size();
    return layout;
  }

  // Skips the comments at the beginning of a file to score. A header looks like a comment if its
  // first name is one such as "# of rooms". It is not skipped, unless a real header follows.
  uint64_t line_of_first_record(std::string_view head, const RecordForm& form) const {
    RecordReader below_comments(head, form);
    next_record(below_comments);
    if (names_all_features(below_comments.columns())) return below_comments.line();
    for (RecordReader any(head, form); any.next() && any.line() < below_comments.line();) {
      if (names_all_features(any.columns())) return any.line();
    }
    return below_comments.line();
  }

  static bool has_features(const TableColumn& column) {
    return column.kind != Kind::label && column.kind != Kind::left_out;
  }

  // Ignores case. A training file without a header names its columns by numbers, which could be
  // data here.
  bool names_all_features(std::span<const std::string_view> record) const {
    const std::vector<std::string> names = distinct_names(record);
    return std::ranges::all_of(plan_.columns, [&](const TableColumn& column) {
      if (!has_features(column)) return true;
      return !is_number(column.name) &&
             std::ranges::count(names, in_lower_case(column.name), in_lower_case) > 0;
    });
  }

  // Whether the record is meant as a header, even if it lacks columns or misspells them.
  bool is_header_to_score(std::span<const std::string_view> record) const {
    if (names_all_features(record)) return true;
    if (std::ranges::any_of(record, is_number)) return false;
    return std::ranges::any_of(distinct_names(record), [&](const std::string& name) {
      return std::ranges::count(plan_.columns, name, &TableColumn::name) > 0;
    });
  }

  // Returns each column's index in the plan, or the plan's number of columns for an unknown one.
  std::vector<size_t> columns_by_name(const std::vector<std::string>& header,
                                      const std::string& path) const {
    const std::vector<TableColumn>& known = plan_.columns;
    for (const TableColumn& column : known) {
      if (!has_features(column) || std::ranges::count(header, column.name) > 0) continue;
      throw Error(path + " has no column `" + column.name + "`, which the model was trained on");
    }
    std::vector<size_t> indices;
    for (const std::string& name : header) {
      const auto found = std::ranges::find(known, name, &TableColumn::name);
      indices.push_back(static_cast<size_t>(found - known.begin()));
    }
    return indices;
  }

  void add_classes(const TablePart& part, const std::string& path) {
    class_of_.clear();
    for (uint32_t c = 0; c < part.classes.size(); ++c) {
      const std::string_view name = part.classes.name(c);
      if (options_.to_score) {
        if (!first_class_) first_class_ = name;
        const uint32_t known = classes_.find(name);
        class_of_.push_back(!for_net()                   ? before_.class_of(name)
                            : known == Dictionary::kNone ? kMissingValue
                                                         : static_cast<float>(known));
        continue;
      }
      if (name.find('\n') != name.npos) {  // the names of classes are saved one per line
        throw_line_error(path, part.lines_before,
                         LineError{part.class_lines[c], "the class in column `" + label_.name +
                                                            "` has a line break; rename it"});
      }
      class_of_.push_back(static_cast<float>(classes_.add(name)));
      if (classes_.size() <= (for_net() ? kMaxClasses : 2)) continue;
      if (for_net()) {
        throw Error(
            fmt::format("column `{}` of {} has more than {} distinct values, which is too many "
                        "classes; use model.kind=linear for regression",
                        label_.name, path, kMaxClasses));
      }
      throw_line_error(
          path, part.lines_before,
          LineError{part.class_lines[c], "column `" + label_.name + "` has a third class, " +
                                             shown(name) + ", after " + shown(classes_.name(0)) +
                                             " and " + shown(classes_.name(1)) +
                                             "; use model.loss=squared for regression"});
    }
  }

  void append(TablePart& part, bool test) {
    if (unreadable_ == 0) first_unreadable_ = part.first_unreadable;
    unreadable_ += part.unreadable;
    if (test) {
      for (const size_t place : part.new_word_positions) {
        const auto name = part.words.name(part.index[place]);
        if (loses_column(name) && unknown_++ == 0) first_unknown_ = name;
        part.index[place] = Dictionary::kNone;
      }
    } else {
      training_rows_ += part.label.size();
      clamped_.resize(part.clamped.size());
      for (size_t f = 0; f < clamped_.size(); ++f) clamped_[f] += part.clamped[f];
      all_.names.add_all(part.words, feature_of_);
      for (const size_t place : part.new_word_positions)
        part.index[place] = feature_of_[part.index[place]];
    }
    size_t begin = 0;
    for (size_t row = 0; row < part.label.size(); begin = part.end[row], ++row) {
      // If lines repeat, identical ones must not all be held out together.
      const bool held_out =
          !test && options_.hold_out > 0 &&
          is_held_out(rows_, plan_.lines_repeat ? rows_ : part.content[row], options_.hold_out);
      ++rows_;
      SparseExamples& to = test || held_out ? all_.test : all_.train;
      append_features(part, begin, part.end[row], to);
      to.offset.push_back(to.index.size());
      const float label = part.label[row];
      const bool is_class = options_.classify && !std::isnan(label);
      to.label.push_back(is_class ? class_of_[static_cast<size_t>(label)] : label);
    }
  }

  // Appends a row's features in ascending order, without duplicates.
  void append_features(const TablePart& part, size_t begin, size_t end, SparseExamples& to) {
    entries_.clear();
    for (size_t i = begin; i < end; ++i) {
      if (part.index[i] == Dictionary::kNone) continue;
      entries_.push_back(uint64_t{part.index[i]} << 32 | std::bit_cast<uint32_t>(part.value[i]));
    }
    std::sort(entries_.begin(), entries_.end());
    uint32_t last = Dictionary::kNone;
    for (const uint64_t entry : entries_) {
      const auto feature = static_cast<uint32_t>(entry >> 32);
      if (feature == std::exchange(last, feature)) continue;
      to.index.push_back(feature);
      to.value.push_back(std::bit_cast<float>(static_cast<uint32_t>(entry)));
    }
  }

  // Whether an unknown word leaves its column without any feature. That is not so for a code, which
  // is also a number, or for a text, which has other words.
  bool loses_column(std::string_view name) const {
    return !name.ends_with('=') && !is_from_column(Kind::code, name, '=') &&
           !is_from_column(Kind::text, name, ':');
  }

  bool is_from_column(Kind kind, std::string_view name, char separator) const {
    return std::any_of(plan_.columns.begin(), plan_.columns.end(), [&](const TableColumn& c) {
      return c.kind == kind && name.starts_with(c.name) && name.size() > c.name.size() &&
             name[c.name.size()] == separator;
    });
  }

  // Each feature is an input of the net, so rare words of texts are left out.
  void keep_common_words() {
    constexpr size_t kMaxWords = 5000;
    std::vector<uint32_t> uses(all_.names.size()), words;
    for (const uint32_t feature : all_.train.index) ++uses[feature];
    for (uint32_t f = plan_.numeric_features; f < uses.size(); ++f) {
      if (is_from_column(Kind::text, all_.names.name(f), ':')) words.push_back(f);
    }
    if (words.size() <= kMaxWords) return;
    std::stable_sort(words.begin(), words.end(),
                     [&](uint32_t a, uint32_t b) { return uses[a] > uses[b]; });
    std::vector<bool> kept(uses.size(), true);
    for (size_t i = kMaxWords; i < words.size(); ++i) kept[words[i]] = false;
    keep_features(kept, all_);
  }

  // Numbers the classes by value, or alphabetically if they are not all numbers.
  std::vector<std::string> order_classes() {
    std::vector<uint32_t> order(classes_.size());
    std::iota(order.begin(), order.end(), 0);
    const auto name = [&](uint32_t c) { return std::string(classes_.name(c)); };
    const bool numbers = std::all_of(order.begin(), order.end(),
                                     [&](uint32_t c) { return is_number(classes_.name(c)); });
    std::sort(order.begin(), order.end(), [&](uint32_t a, uint32_t b) {
      return numbers ? leading_number<double>(name(a)) < leading_number<double>(name(b))
                     : name(a) < name(b);
    });
    std::vector<std::string> names;
    std::vector<float> rank(order.size());
    for (const uint32_t c : order) {
      rank[c] = static_cast<float>(names.size());
      names.push_back(name(c));
    }
    for (SparseExamples* set : {&all_.train, &all_.test}) {
      for (float& label : set->label) label = rank[static_cast<size_t>(label)];
    }
    return names;
  }

  // Converts the labels to -1 and +1, and returns a description of the two classes. The positive
  // class is the larger number or the alphabetically later word, such as `1`, `yes` or `true`.
  std::string make_binary_labels(ExamplesForm& form) {
    const auto precedes = [](const std::string& a, const std::string& b) {
      if (is_number(a) && is_number(b))
        return leading_number<double>(a) < leading_number<double>(b);
      return a != "+" && (b == "+" || a < b);
    };
    std::string &negative = form.negative, &positive = form.positive;
    negative = classes_.name(0), positive = classes_.name(classes_.size() - 1);
    // If only one class occurs, it is negative if it is 0 or -1, and positive otherwise.
    const bool only_positive = classes_.size() == 1 && negative != "0" && negative != "-1";
    const bool swapped = only_positive || precedes(positive, negative);
    for (SparseExamples* set : {&all_.train, &all_.test}) {
      for (float& label : set->label) label = (label == 1) != swapped ? 1.0F : -1.0F;
    }
    if (swapped) std::swap(positive, negative);
    // The absent positive class needs its own name, or scoring would take the only class for it.
    if (classes_.size() == 1 && !only_positive) positive = "1";
    return ", " + positive + " against " + negative;
  }

  const TableFileOptions& options_;
  const Runner& run_;
  TablePlan plan_;
  TableColumn label_;
  NamedExamples& all_;
  const ExamplesForm before_{all_.form};  // for a file to score
  std::optional<TableLayouts> layouts_;   // of the training and test files; set with plan_
  uint64_t rows_ = 0;
  uint64_t training_rows_ = 0;     // including those that are held out
  std::vector<uint64_t> clamped_;  // the sum of TablePart::clamped over the training files
  uint64_t unknown_ = 0;           // values in test files that the training data do not have
  std::string first_unknown_;
  uint64_t unreadable_ = 0;  // the sum of TablePart::unreadable
  std::string first_unreadable_;
  std::optional<std::string> first_class_;  // the first label of a file to score, if it is a class
  Dictionary classes_;
  std::vector<float> class_of_;       // the label for each class id of the current part
  std::vector<uint32_t> feature_of_;  // indexed by the word ids of the current part
  std::vector<uint64_t> entries_;     // one row's entries: feature << 32 | bits of the value
};

}  // namespace

std::vector<std::string> read_table(const std::string& train, const std::string& test,
                                    const TableFileOptions& options, const Runner& run,
                                    NamedExamples& into) {
  TableFileOptions file_options = options;
  if (!test.empty()) file_options.hold_out = 0;
  TableReader reader(file_options, run, into);
  reader.read(train, false);
  if (!test.empty()) reader.read(test, true);
  return reader.finish();
}

bool read_table_to_score(const std::string& path, const Runner& run, NamedExamples& into,
                         const std::vector<std::string>& classes, TableUse use) {
  const bool net = !classes.empty();
  const TableFileOptions options{.use = net ? TableUse::net : use,
                                 .classify = net || !ExamplesForm(into.form).positive.empty(),
                                 .to_score = true};
  return TableReader(options, run, into).score(path, classes);
}

}  // namespace hemiola
