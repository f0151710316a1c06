// Finds the rows of a saved table among those that the job has now.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "hemiola/io/dictionary.h"
#include "hemiola/storage/row_names.h"

namespace hemiola {

class RowMatch {
 public:
  static constexpr uint32_t kNew = UINT32_MAX;

  // Every row is where it was.
  RowMatch() = default;
  // `names`: of the saved rows; empty if they have only numbers, which then count within a kind.
  RowMatch(std::span<const RowKind> saved, const Dictionary& names, const JobTable& now);

  // The row's number in the saved table, or kNew.
  uint32_t saved(uint32_t row) const { return rows_.empty() ? row : rows_[row]; }
  bool same() const { return rows_.empty(); }
  bool finds_none() const { return !same() && found_ == 0; }
  // Of the saved rows; 0 if all are where they were.
  uint32_t found() const { return found_; }

  // "212 new entities, 3 are gone"; empty if all rows are there, in whatever order.
  const std::string& text() const { return text_; }

 private:
  std::vector<uint32_t> rows_;
  uint32_t found_ = 0;
  std::string text_;
};

}  // namespace hemiola
