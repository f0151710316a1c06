// A *table* is a matrix of model parameters with a row for each user, word or similar thing. When
// the training data change, the same user or word may get another row number. RowMatch maps the
// job's current rows to the rows of a saved table by their names, such as the user's id or the word
// itself (row_names.h).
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
  static constexpr uint32_t kNew = UINT32_MAX;  // stands for a row that the saved table lacks

  // The identity mapping.
  RowMatch() = default;
  // `saved` lists the saved table's *kinds*, which are ranges of rows such as the users or the
  // items, and `now` describes the job's table. `names` are the names of the saved rows. If only
  // one of the two tables has names, a name such as "17" or "user 17" matches the other table's row
  // at position 17 within the kind. If neither has names, rows are matched by that position.
  RowMatch(std::span<const RowKind> saved, const Dictionary& names, const JobTable& now);

  // The row's number in the saved table, or kNew.
  uint32_t saved(uint32_t row) const { return rows_.empty() ? row : rows_[row]; }
  // Whether this is the identity mapping of the default constructor.
  bool same() const { return rows_.empty(); }
  bool matches_no_rows() const { return !same() && found_ == 0; }
  // How many of the saved rows were matched; 0 if same().
  uint32_t found() const { return found_; }

  // Describes the changes for the user, for example "212 new entities, 3 are gone" for the entities
  // of a knowledge graph. Empty if only the order of the rows has changed.
  const std::string& text() const { return text_; }

 private:
  std::vector<uint32_t> rows_;
  uint32_t found_ = 0;
  std::string text_;
};

}  // namespace hemiola
