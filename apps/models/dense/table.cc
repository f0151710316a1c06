#include "models/dense/table.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <limits>
#include <set>
#include <sstream>

#include "data/tabular/table.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/number_text.h"

namespace hemiola {
namespace {

constexpr uint32_t kMaxInputs = 65'536;

// Makes a class of each distinct numeric label, and replaces the labels by the indices of their
// classes.
void name_classes(const std::string& path, DenseTable& into) {
  std::set<float> labels;
  for (const SparseExamples* set : {&into.train, &into.test}) {
    for (const float label : set->label) {
      labels.insert(label);
      if (labels.size() <= kMaxClasses) continue;
      throw Error(
          fmt::format("{} has more than {} different labels, which are too many classes; use "
                      "model.kind=linear with model.loss=squared for regression",
                      path, kMaxClasses));
    }
  }
  for (const float label : labels) {
    require_exact_class(label);
    into.classes.add(number_text(label));
  }
  for (SparseExamples* set : {&into.train, &into.test}) {
    for (float& label : set->label) {
      label = static_cast<float>(std::distance(labels.begin(), labels.find(label)));
    }
  }
}

}  // namespace

void read_dense_table(const DataOptions& data, const LibsvmOptions& libsvm, const Runner& run,
                      DenseTable& into) {
  if (data.kind == DataOptions::Kind::table) {
    const auto classes = read_table(data.train, data.test,
                                    {.columns = data.columns,
                                     .skip_bad = data.skip_bad,
                                     .use = TableUse::net,
                                     .hold_out = data.hold_out},
                                    run, into);
    for (const std::string& name : classes) into.classes.add(name);
  } else {
    LibsvmOptions options = libsvm;
    options.classify = false;
    options.hold_out = data.hold_out;
    options.skip_bad = data.skip_bad;
    read_libsvm(data.train, data.test, options, run, into);
    name_classes(data.train, into);
  }
  if (into.train.features > kMaxInputs) {
    throw Error(
        fmt::format("{} has {} features, but a dense network has at most {} inputs; use "
                    "model.kind=linear for more",
                    data.train, into.train.features, kMaxInputs));
  }
  for (const float c : into.train.label) into.train_class.push_back(static_cast<uint8_t>(c));
  for (const float c : into.test.label) into.test_class.push_back(static_cast<uint8_t>(c));
}

void read_sparse_to_score(const std::string& path, LibsvmOptions libsvm, const Runner& run,
                          const std::vector<std::string>& classes, DenseTable& into) {
  libsvm.classify = false;
  libsvm.to_score = true;
  LibsvmFile file = read_libsvm(path, libsvm, run);
  into.test = std::move(file.examples);
  into.skipped = std::move(file.skipped);
  for (float& label : into.test.label) {
    const auto known = std::find(classes.begin(), classes.end(), number_text(label));
    label = known == classes.end() ? std::numeric_limits<float>::quiet_NaN()
                                   : static_cast<float>(known - classes.begin());
  }
}

DenseColumns::DenseColumns(const DenseTable& table) : form(table.form) {
  for (uint32_t c = 0; c < table.classes.size(); ++c) classes.emplace_back(table.classes.name(c));
  struct Sums {
    double values = 0, squares = 0, missing = 0, nonzero = 0;
  };
  const SparseExamples& examples = table.train;
  std::vector<Sums> sums(examples.features);
  for (size_t i = 0; i < examples.index.size(); ++i) {
    const double value = examples.value.empty() ? 1 : examples.value[i];
    Sums& feature_sums = sums[examples.index[i]];
    if (std::isnan(value)) {
      ++feature_sums.missing;
      continue;
    }
    feature_sums.values += value, feature_sums.squares += value * value;
    feature_sums.nonzero += value != 0;
  }
  for (const Sums& feature_sums : sums) {
    const double rows = std::max(1.0, static_cast<double>(examples.rows()) - feature_sums.missing);
    const double average = feature_sums.values / rows;
    const double standard_deviation =
        std::sqrt(std::max(0.0, feature_sums.squares / rows - average * average));
    // Bound the deviation from below, or a feature that is nearly always 0 would become huge where
    // it is not.
    const double min_deviation =
        0.1 * std::sqrt(feature_sums.squares / std::max(1.0, feature_sums.nonzero));
    mean.push_back(static_cast<float>(average));
    deviation.push_back(static_cast<float>(
        feature_sums.squares > 0 ? std::max(standard_deviation, min_deviation) : 1));
  }
}

// The text has a line with the numbers of classes and inputs, a line for each class, a line for
// each input, and then `form`.
std::string DenseColumns::text() const {
  std::string text = fmt::format("{} {}\n", classes.size(), mean.size());
  for (const std::string& name : classes) text += name + "\n";
  for (size_t i = 0; i < mean.size(); ++i) {
    text += number_text(mean[i]) + " " + number_text(deviation[i]) + "\n";
  }
  return text + form;
}

DenseColumns::DenseColumns(const std::string& text) {
  std::istringstream lines(text);
  size_t names = 0, inputs = 0;
  lines >> names >> inputs;
  lines.ignore();
  for (std::string name; classes.size() < names && std::getline(lines, name);) {
    classes.push_back(name);
  }
  for (float m = 0, d = 0; mean.size() < inputs && lines >> m >> d;) {
    mean.push_back(m), deviation.push_back(d);
  }
  lines.ignore();
  form.assign(std::istreambuf_iterator<char>(lines), {});
}

DenseRecords::DenseRecords(const SparseExamples& examples, std::span<const uint8_t> classes,
                           const DenseColumns& columns)
    : DenseExamples(classes), examples_(examples), mean_(columns.mean) {
  for (size_t i = 0; i < mean_.size(); ++i) {
    scale_.push_back(1 / columns.deviation[i]);
    zeros_.push_back(-mean_[i] * scale_[i]);
  }
}

void DenseRecords::put(size_t example, std::optional<uint64_t>, size_t i,
                       const DensePlanes& to) const {
  float* const inputs = to.begin(i);
  std::copy(zeros_.begin(), zeros_.end(), inputs);
  for (uint64_t e = examples_.offset[example]; e < examples_.offset[example + 1]; ++e) {
    const uint32_t feature = examples_.index[e];
    if (feature >= mean_.size()) continue;
    const float value = examples_.value.empty() ? 1 : examples_.value[e];
    inputs[feature] = std::isnan(value) ? 0 : (value - mean_[feature]) * scale_[feature];
  }
}

DenseInput input_of(const DenseTable& table) {
  for (const SparseExamples* set : {&table.train, &table.test}) {
    const SparseExamples::Rows all[] = {{0, set->rows()}};
    if (set->on_disk()) set->check(all);
  }
  const DenseColumns columns(table);
  const bool has_test = table.test.rows() > 0;
  const uint32_t inputs = table.train.features;
  DenseInput input;
  input.train = std::make_unique<DenseRecords>(table.train, table.train_class, columns);
  input.test =
      std::make_unique<DenseRecords>(has_test ? table.test : table.train,
                                     has_test ? table.test_class : table.train_class, columns);
  input.shape = {1, 1, inputs};
  input.classes = table.classes.size();
  input.columns_text = columns.text();
  input.rows = {{"feature", inputs}, {"bias", 1}};
  return input;
}

}  // namespace hemiola
