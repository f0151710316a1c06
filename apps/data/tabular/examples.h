// The labelled sparse examples that linear models train on, independent of the file format.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "data/tabular/libsvm.h"
#include "hemiola/io/dictionary.h"

namespace hemiola {

// Describes a file's labels and, for a table such as a CSV file, its columns. It is saved with the
// model as text, so that other files can later be read in the same way.
struct ExamplesForm {
  // Each column's name and type (such as number, date or text), separated by a tab character:
  // "age\tnumber".
  std::vector<std::string> columns;
  std::string label;               // the name of the label's column
  std::string negative, positive;  // the labels of the two classes; empty for numeric labels

  // text() returns the text that is saved, and the constructor parses it.
  std::string text() const;
  explicit ExamplesForm(const std::string& text = "");
  // Returns -1 or +1, or NaN if the label is neither class.
  float class_of(std::string_view label) const;
};

// A training set and a test set, which are in the base class, with the names of their features.
// Both sets have the same number of features.
struct NamedExamples : SparseSplit {
  Dictionary names;  // indexed by feature number; empty if features have no names
  // For numeric labels: the mean that was subtracted from them, and their standard deviation.
  double mean = 0, deviation = 1;
  // A text that is appended to the description of the data that the user sees, such as "; the label
  // is click, 1 against 0" for labels in the column "click" with the positive class 1 and the
  // negative class 0.
  std::string description_suffix;
  std::string form;  // ExamplesForm::text()

  // Lists the fields that are saved when the parsed data are cached on disk.
  template <class Fields>  // DataFields (data/cache/data_cache.h)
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

// Subtracts the mean from the labels and sets `mean` and `deviation`. Without this, a model that
// starts at 0 would need many steps to reach labels that are far from 0, such as years. A run
// that continues an earlier model passes `earlier_mean`, which is then subtracted instead, because
// that model's weights are relative to it.
void centre_labels(NamedExamples& examples, std::optional<double> earlier_mean = std::nullopt);

// Removes the features that are not `kept` from both sets, and renumbers the rest.
void keep_features(const std::vector<bool>& kept, NamedExamples& examples);

// A file may number its features with large gaps, but only the indices that occur in the training
// set need weights in the model. If there are more than 2^20 possible indices and at most half of
// them occur, this renumbers those that occur in ascending order, removes the others from the test
// set, and keeps the original indices as names. Otherwise it does nothing. `first_index` is the
// index that the file gives to feature 0.
void name_sparse_features(NamedExamples& examples, uint32_t first_index);

}  // namespace hemiola
