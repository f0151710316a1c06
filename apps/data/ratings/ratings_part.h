// Parses one chunk of a ratings file. Chunks consist of whole lines and are parsed in parallel.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "data/ratings/ids.h"
#include "data/ratings/ratings.h"

namespace hemiola {

// How all lines of a file are read.
struct RatingsForm {
  Columns columns;
  const RatingsOptions& options;
  bool test = false;  // it is a test file: lines without a cross-validation fold go to the test set
};

// The result of parsing one chunk. The base class counts its lines and holds any parse error.
struct RatingsPart : PartLines {
  RatingsSplit split;          // training and test ratings; `users`, `items`, `skipped` are unset
  std::vector<int32_t> folds;  // up to kManyFolds distinct fold numbers, for an error message
};

inline constexpr size_t kManyFolds = 32;
// Adds `fold` unless it is already listed or the list has kManyFolds entries.
void add_fold(std::vector<int32_t>& folds, int32_t fold);

// These return the mapping from the file's user ids, or item ids, to rows of the model.
IdColumn users_of(RatingsSplit& split);
IdColumn items_of(RatingsSplit& split);

// If `file_begin` is set, the text may start with a byte order mark and a header. Thread-safe.
void parse_ratings(std::string_view text, bool file_begin, const RatingsForm& form,
                   RatingsPart& part);

}  // namespace hemiola
