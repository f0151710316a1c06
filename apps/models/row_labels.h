// Translates between the rows of a saved table and the names or numbers by which users know them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "hemiola/unstable/storage/model_reader.h"

namespace hemiola {

class RowLabels {
 public:
  RowLabels(const ModelReader& model, const StoredTable& table);

  uint32_t rows() const { return rows_; }
  bool has_names() const { return names_.size() > 0; }

  // The row's name. Without names it is "17", in a recommender "user 17" or "item 3", and in a
  // linear model the feature's index in the data file or "bias".
  std::string label(uint32_t row) const;

  // The row with this label, or Dictionary::kNone if there is none.
  uint32_t row_of(std::string_view label) const;

  // Like row_of(), but throws Error with suggestions. If rows have names, it also accepts "17" for
  // "user 17" or "item 17" when only one of them exists.
  uint32_t find(std::string_view label) const;

  // All users or all items of a recommender's table, or all rows of any other.
  struct Range {
    uint32_t begin = 0, end = 0;
  };
  Range rows_of_same_kind(uint32_t row) const;

  // Suggests similar names for an error message: "; similar names: `dog`, `dogs`", or nothing.
  std::string suggestions_for(std::string_view label) const;

 private:
  const std::string table_;
  uint32_t rows_;
  // How many rows at the start of the table are users; 0: not a table of users and items.
  uint32_t users_ = 0;
  // In a table of features: the index that the feature of row 0 has in the data file.
  std::optional<uint32_t> first_index_;
  Dictionary names_;
};

}  // namespace hemiola
