// Maps the job's rows to those of a saved table by their names (row_names.h), because a user or
// word may get another row when the data change.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "hemiola/storage/row_names.h"
#include "hemiola/unstable/io/dictionary.h"

namespace hemiola {

class RowMatch {
 public:
  static constexpr uint32_t kNew = UINT32_MAX;  // stands for a row that the saved table lacks

  // The identity mapping.
  RowMatch() = default;
  // `names` are those of the saved rows. If only one table has names, "17" or "user 17" matches the
  // other's row at position 17 within its kind. If neither has, rows are matched by that position.
  RowMatch(std::span<const RowKind> saved, const Dictionary& names, const JobTable& now);

  // The row's number in the saved table, or kNew.
  uint32_t saved(uint32_t row) const { return rows_.empty() ? row : rows_[row]; }
  // Whether this is the identity mapping of the default constructor.
  bool same() const { return rows_.empty(); }
  bool matches_no_rows() const { return !same() && found_ == 0; }
  // How many of the saved rows were matched; 0 if same().
  uint32_t found() const { return found_; }

  // For example "212 new entities, 3 are gone"; empty if only the order has changed.
  const std::string& text() const { return text_; }

 private:
  std::vector<uint32_t> rows_;
  uint32_t found_ = 0;
  std::string text_;
};

}  // namespace hemiola
