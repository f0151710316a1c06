// The labels of a saved table's rows: names or numbers.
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

  // The row's name; without names "17", "user 17" and "item 3" in a table of users and items, or
  // the index in the file and "bias" in one of features.
  std::string label(uint32_t row) const;

  // The row with this label, or Dictionary::kNone.
  uint32_t row_of(std::string_view label) const;

  // The row of a label, or of an id that only one row has. Throws Error, one sentence with what
  // comes near, when there is no such row.
  uint32_t find(std::string_view label) const;

  // The rows of the same kind as this one: users, items, or all.
  struct Range {
    uint32_t begin = 0, end = 0;
  };
  Range kin(uint32_t row) const;

  // For messages: "; near it are `dog`, `dogs`", or nothing.
  std::string near(std::string_view label) const;

 private:
  const std::string table_;
  uint32_t rows_;
  uint32_t users_ = 0;                   // 0: there are no users and items
  std::optional<uint32_t> first_index_;  // of features
  Dictionary names_;
};

}  // namespace hemiola
