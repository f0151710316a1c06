// The labelled sparse examples that linear models train on, independent of the file format.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "data/tabular/libsvm.h"
#include "hemiola/unstable/io/dictionary.h"

namespace hemiola {

// A file's labels and columns. They are saved with the model, so that other files are read alike.
struct ExamplesForm {
  // Each column's name and kind, as in "age\tnumber".
  std::vector<std::string> columns;
  std::string label;               // the name of the label's column
  std::string negative, positive;  // the labels of the two classes; empty for numeric labels

  std::string text() const;
  explicit ExamplesForm(const std::string& text = "");
  // Returns -1 or +1, or NaN if the label is neither class.
  float class_of(std::string_view label) const;
};

// Both sets have the same number of features.
struct NamedExamples : SparseSplit {
  Dictionary names;  // indexed by feature number; empty if features have no names
  // For numeric labels: the mean that was subtracted from them, and their standard deviation.
  double mean = 0, deviation = 1;
  // For example "; the label is click, 1 against 0".
  std::string description_suffix;
  std::string form;  // ExamplesForm::text()

  template <class Fields>
  void fields(Fields& f) {
    SparseSplit::fields(f);
    f("names", names), f("mean", mean), f("spread", deviation), f("about", description_suffix);
    f("form", form);
  }
};

// Labels are floats, which cannot tell all whole numbers apart from this magnitude on.
inline constexpr float kLabelLimit = 1 << 24;

// Throws Error if a numeric label is so large that several classes may have been rounded to it.
void require_exact_class(float label);

// Subtracts the mean, because a model that starts at 0 is slow to reach labels such as years.
// `earlier_mean` takes its place when continuing a model, whose weights are relative to it.
void centre_labels(NamedExamples& examples, std::optional<double> earlier_mean = std::nullopt);

// Removes the features that are not `kept` from both sets, and renumbers the rest.
void keep_features(const std::vector<bool>& kept, NamedExamples& examples);

// If there are more than 2^20 possible indices and at most half occur in the training set, this
// renumbers those in ascending order, drops the others, and keeps the original indices as names.
// `first_index` is the file's index of feature 0.
void name_sparse_features(NamedExamples& examples, uint32_t first_index);

}  // namespace hemiola
