// What linear models learn from, however it was read.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "data/tabular/libsvm.h"
#include "hemiola/io/dictionary.h"

namespace hemiola {

// How a file writes its labels, and for a table its columns. A model keeps this as text, so that it
// can read other files alike.
struct ExamplesForm {
  std::vector<std::string> columns;  // of a table, in order: TableColumn::form()
  std::string label;                 // the name of its column
  std::string negative, positive;    // the classes; empty: labels are numbers

  std::string text() const;
  explicit ExamplesForm(const std::string& text = "");
  // -1 or +1; NaN: it is neither class.
  float class_of(std::string_view label) const;
};

struct NamedExamples : SparseSplit {  // both with the same `features`
  Dictionary names;                   // by feature; empty: they have only numbers
  // Labels that are numbers: what was taken off them, and how far they are from 0 since then.
  double mean = 0, spread = 1;
  std::string about;  // more for people: "; the label is click, 1 against 0"
  std::string form;   // ExamplesForm::text()

  template <class Fields>  // DataFields (data/cache/data_cache.h)
  void fields(Fields& f) {
    SparseSplit::fields(f);
    f("names", names), f("mean", mean), f("spread", spread), f("about", about);
    f("form", form);
  }
};

// Sets `mean` and `spread`: steps from 0 to labels such as 2001 would take long.
void centre_labels(NamedExamples& examples);

// Takes all other features out of both sets, and numbers the rest anew.
void keep_features(const std::vector<bool>& kept, NamedExamples& examples);

// Of numbers as large as 200,000,000 only those that the training set has need a row. If there are
// far fewer of them, renumbers them in order, takes the others out of the test set, and keeps their
// numbers in the file as names. Else changes nothing.
void name_sparse_features(NamedExamples& examples, uint32_t first_index);

}  // namespace hemiola
