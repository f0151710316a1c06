// Ratings: a text line for each, with a user, an item and what the user thinks of it.
//
// Files are CSV, TSV and the like (files/records.h); columns.h says which columns are read. Ids are
// of any kind. Lines that are empty are skipped, so are comments, which begin with # or %. The same
// user and item may occur more than once.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "data/files/columns.h"
#include "data/files/lines.h"
#include "hemiola/io/dictionary.h"

namespace hemiola {

struct Ratings {
  // All three have the same length: one entry per rating, in file order.
  BigArray<uint32_t> user, item;
  BigArray<float> value;
  uint32_t users = 0;  // larger than any user
  uint32_t items = 0;

  size_t size() const { return value.size(); }
  bool operator==(const Ratings&) const = default;

  template <class Fields>  // DataFields (data/cache/data_cache.h)
  void fields(Fields& f) {
    f("user", user), f("item", item), f("value", value), f("users", users), f("items", items);
  }
};

// Both sets have the same `users` and `items`, enough for both.
struct RatingsSplit {
  Ratings train, test;
  // Ids by number. Empty: the ratings are made, and have none.
  Dictionary user_names, item_names;
  bool heading = false;  // the last file names its columns
  SkippedLines skipped;

  template <class Fields>
  void fields(Fields& f) {
    f("train", train), f("test", test), f("user_names", user_names), f("item_names", item_names);
    f("skipped", skipped);
  }
};

struct RatingsOptions {
  ColumnNames columns;  // of "user", "item" and "rating"
  // Lines that cannot be read are counted instead of being an error.
  bool skip_bad = false;
  // The column, counted from 1, that holds a small integer which says in which fold a line is;
  // lines of `test_fold` become the test set. 0: no folds, the test set stays empty.
  uint32_t fold_column = 0;
  int32_t test_fold = 0;
  // A line may end behind the item: its value is infinite, above each model.min_rating.
  bool clicks = false;
  // For a file that shall be scored: it may lack the ratings, even if `columns` names their column.
  // Their value is then infinite.
  bool to_score = false;
};

// What data.columns may name.
std::span<const ColumnRole> rating_roles();

// Fills an empty set from a file to train on, and another one to test on; `test` may be empty.
// Throws Error with file and line. A file without any rating is an error, so is a test fold
// that is empty or leaves nothing to train on, or one together with a test file.
void read_ratings(const std::string& train, const std::string& test, const RatingsOptions& options,
                  const Runner& run, RatingsSplit& into);
inline RatingsSplit read_ratings(const std::string& path, const RatingsOptions& options = {},
                                 const Runner& run = in_order) {
  RatingsSplit split;
  read_ratings(path, "", options, run, split);
  return split;
}

// Moves about this share of the training set to the test set, which is empty. Always the same ones.
void hold_out(RatingsSplit& ratings, double share);

}  // namespace hemiola
