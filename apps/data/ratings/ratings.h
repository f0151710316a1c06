// Reads ratings from delimited text with a user, an item and a rating per line. Users and items are
// arbitrary strings, and a pair may occur more than once. Empty lines and comments are skipped.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "data/files/columns.h"
#include "data/files/lines.h"
#include "hemiola/unstable/io/dictionary.h"

namespace hemiola {

struct Ratings {
  // The ratings are in file order.
  BigArray<uint32_t> user, item;
  BigArray<float> value;
  uint32_t users = 0;  // larger than any number in `user`
  uint32_t items = 0;  // larger than any number in `item`

  size_t size() const { return value.size(); }
  bool operator==(const Ratings&) const = default;

  template <class Fields>
  void fields(Fields& f) {
    f("user", user), f("item", item), f("value", value), f("users", users), f("items", items);
  }
};

// Both sets have the same `users` and `items`.
struct RatingsSplit {
  Ratings train, test;
  // Both are empty for synthetic ratings.
  Dictionary user_names, item_names;
  bool has_header = false;  // whether the last file that was read has a header line
  SkippedLines skipped;

  template <class Fields>
  void fields(Fields& f) {
    f("train", train), f("test", test), f("user_names", user_names), f("item_names", item_names);
    f("skipped", skipped);
  }
};

struct RatingsOptions {
  ColumnNames columns;
  bool skip_bad = false;
  // The column of cross-validation folds, from 1, or 0 if there is none.
  uint32_t fold_column = 0;
  int32_t test_fold = 0;
  // A line may end after the item. Its rating is then infinite, to exceed any model.min_rating.
  bool clicks = false;
  // The file may lack the ratings even if `columns` names them. They are then infinite.
  bool to_score = false;
};

std::span<const ColumnRole> rating_roles();

// `into` must be empty. `test` is optional, and each path may be a list (see listed_files()).
// Throws Error for malformed input, a file without ratings, a test fold with no or all lines, or
// both a test fold and a test file.
void read_ratings(const std::string& train, const std::string& test, const RatingsOptions& options,
                  const Runner& run, RatingsSplit& into);
inline RatingsSplit read_ratings(const std::string& path, const RatingsOptions& options = {},
                                 const Runner& run = run_sequentially) {
  RatingsSplit split;
  read_ratings(path, "", options, run, split);
  return split;
}

// Moves about `share` of the ratings to the empty test set, chosen by a hash of their two names.
void hold_out(RatingsSplit& ratings, double share);

}  // namespace hemiola
