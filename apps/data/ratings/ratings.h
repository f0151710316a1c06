// Reads ratings from text files in which each line has a user, an item and a rating.
//
// The files may be CSV, TSV or similar (files/records.h), and files/columns.h decides which columns
// are read. The file identifies users and items by arbitrary strings, their *names*. Empty lines
// and comments are skipped. A comment begins with # or %, followed by a space, a tab, #, % or
// nothing, so a line such as `#1,dune,5` is read as a rating. The same pair of user and item may
// occur more than once.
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
  // The three arrays have one entry per rating, in file order. Users and items are numbered from 0.
  // A BigArray is a growable array like std::vector.
  BigArray<uint32_t> user, item;
  BigArray<float> value;  // the ratings themselves
  uint32_t users = 0;     // larger than any number in `user`
  uint32_t items = 0;     // larger than any number in `item`

  size_t size() const { return value.size(); }
  bool operator==(const Ratings&) const = default;

  // Passes to `f` each member that is stored in the disk cache of parsed data, with its name.
  template <class Fields>  // DataFields (data/cache/data_cache.h)
  void fields(Fields& f) {
    f("user", user), f("item", item), f("value", value), f("users", users), f("items", items);
  }
};

// A training set and a test set. They have the same `users` and `items`, which cover both.
struct RatingsSplit {
  Ratings train, test;
  // For each user and item number, its name in the file. Both are empty for synthetic ratings.
  Dictionary user_names, item_names;
  bool has_header = false;  // whether the last file that was read has a header line
  SkippedLines skipped;     // the malformed lines that RatingsOptions::skip_bad has skipped

  template <class Fields>
  void fields(Fields& f) {
    f("train", train), f("test", test), f("user_names", user_names), f("item_names", item_names);
    f("skipped", skipped);
  }
};

struct RatingsOptions {
  ColumnNames columns;  // which columns hold "user", "item" and "rating"
  // Lines that cannot be read are skipped and counted instead of being an error.
  bool skip_bad = false;
  // The column, counted from 1, with the number of each line's cross-validation fold. The lines of
  // `test_fold` become the test set. If `fold_column` is 0, there are no folds.
  uint32_t fold_column = 0;
  int32_t test_fold = 0;
  // For implicit feedback, such as clicks: a line may end after the item. Its rating is then
  // infinite, so that it exceeds any value of the setting model.min_rating, the lowest rating that
  // counts as a click.
  bool clicks = false;
  // For a file whose ratings a saved model is to predict: the file may lack the column of ratings
  // even if `columns` names it. The ratings are then infinite.
  bool to_score = false;
};

// The roles, such as user and item, to which the setting data.columns can assign a column.
std::span<const ColumnRole> rating_roles();

// Fills `into`, which must be empty, from a training file and an optional test file. Each may also
// be a list of files (see listed_files() in files/source.h). The reading is divided into tasks,
// which `run` executes, possibly on several threads.
//
// Throws Error, naming the file and line, for malformed input. It is also an error if a file has no
// ratings, if the test fold is empty or contains all lines, or if both a test fold and a test file
// are given.
void read_ratings(const std::string& train, const std::string& test, const RatingsOptions& options,
                  const Runner& run, RatingsSplit& into);
inline RatingsSplit read_ratings(const std::string& path, const RatingsOptions& options = {},
                                 const Runner& run = run_sequentially) {
  RatingsSplit split;
  read_ratings(path, "", options, run, split);
  return split;
}

// Moves about the fraction `share` of the training set to the empty test set. The ratings are
// chosen by a hash of the user's and the item's names.
void hold_out(RatingsSplit& ratings, double share);

}  // namespace hemiola
