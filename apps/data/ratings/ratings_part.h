// Parses one chunk of a ratings file.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "data/ratings/ids.h"
#include "data/ratings/ratings.h"

namespace hemiola {

struct RatingsForm {
  Columns columns;
  const RatingsOptions& options;
  // The ratings go to the test set. This is ignored if there is a column of folds.
  bool test = false;
};

struct RatingsPart : PartLines {
  // Its counts of users, items and skipped lines are not set.
  RatingsSplit split;
  // The folds that occur, for the error message if no line has the test fold.
  std::vector<int32_t> folds;
};

inline constexpr size_t kMaxListedFolds = 32;
// Adds `fold` unless it is already listed or the list has kMaxListedFolds entries.
void add_fold(std::vector<int32_t>& folds, int32_t fold);

IdColumn users_of(RatingsSplit& split);
IdColumn items_of(RatingsSplit& split);

// With `file_begin`, the text may start with a byte order mark and a header. Thread-safe.
void parse_ratings(std::string_view text, bool file_begin, const RatingsForm& form,
                   RatingsPart& part);

}  // namespace hemiola
