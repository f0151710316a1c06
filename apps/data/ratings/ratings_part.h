// Parses one chunk, or *part*, of a ratings file, in which each line has a user, an item and a
// rating. Chunks consist of whole lines and are parsed in parallel.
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
  // How the lines are delimited, and which columns are read.
  Columns columns;
  const RatingsOptions& options;  // the user's settings, such as whether to skip bad lines
  // The file is a test file, so its ratings go to the test set. If the options name a column with
  // each line's cross-validation fold, this flag is ignored, and the test set gets only the lines
  // of the fold options.test_fold.
  bool test = false;
};

// The result of parsing one chunk. The base class counts its lines and holds any parse error.
struct RatingsPart : PartLines {
  // The chunk's training and test ratings. The counts of users, items and skipped lines in `split`
  // are not set.
  RatingsSplit split;
  // Up to kMaxListedFolds distinct fold numbers that occur in the chunk. An error message lists
  // them if no line of the file has the test fold.
  std::vector<int32_t> folds;
};

inline constexpr size_t kMaxListedFolds = 32;
// Adds `fold` unless it is already listed or the list has kMaxListedFolds entries.
void add_fold(std::vector<int32_t>& folds, int32_t fold);

// These return references to the user column, or the item column, of the training and test ratings
// in `split`, and to the dictionary that maps the ids in the file to the consecutive numbers in
// that column.
IdColumn users_of(RatingsSplit& split);
IdColumn items_of(RatingsSplit& split);

// Parses `text` into `part`. `file_begin` says that it is the file's first chunk, so the text may
// start with a byte order mark and a header. Thread-safe.
void parse_ratings(std::string_view text, bool file_begin, const RatingsForm& form,
                   RatingsPart& part);

}  // namespace hemiola
