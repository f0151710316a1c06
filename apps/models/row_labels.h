// Translates between the rows of a parameter table in a saved model and the labels by which users
// refer to them, which are names or numbers.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "hemiola/storage/model_reader.h"

namespace hemiola {

class RowLabels {
 public:
  RowLabels(const ModelReader& model, const StoredTable& table);

  uint32_t rows() const { return rows_; }
  bool has_names() const { return names_.size() > 0; }

  // The row's name. If rows have no names, the label is a number such as "17". In a recommender's
  // table, which has the users' rows followed by the items', such a label is "user 17" or "item 3".
  // In a linear model's table, which has a row for each feature, it is the feature's index in the
  // data file, or "bias" for the last row.
  std::string label(uint32_t row) const;

  // The row with this label, or Dictionary::kNone if there is none.
  uint32_t row_of(std::string_view label) const;

  // Like row_of(), but if rows have names, it also accepts "17" for "user 17" or "item 17" when
  // only one of the two exists. If there is no such row, it throws an Error that suggests similar
  // names.
  uint32_t find(std::string_view label) const;

  // rows_of_same_kind() returns the rows [begin, end) of the same kind as `row`: all users or all
  // items in a recommender's table, and all rows in any other table.
  struct Range {
    uint32_t begin = 0, end = 0;
  };
  Range rows_of_same_kind(uint32_t row) const;

  // Suggests similar names for an error message: "; similar names: `dog`, `dogs`", or nothing.
  std::string suggestions_for(std::string_view label) const;

 private:
  const std::string table_;  // the table's name
  uint32_t rows_;
  // How many rows at the start of the table are users; 0: not a table of users and items.
  uint32_t users_ = 0;
  // In a table of features: the index that the feature of row 0 has in the data file.
  std::optional<uint32_t> first_index_;
  Dictionary names_;
};

}  // namespace hemiola
