// For tests. The code that reads a file of ratings replaces the ids of users and items by
// consecutive indices, and keeps the original ids as their *names*. This header undoes that, so
// that the ratings can be compared with the text of their file.
#pragma once

#include <algorithm>
#include <string>

#include "data/ratings/ids.h"
#include "data/ratings/ratings.h"

namespace hemiola::test {

// `split` holds a training set and a test set. If all user ids in the file are plain integers
// (digits without a leading zero), each user's index is replaced by that integer, the number of
// users becomes the largest id plus 1, and the names are dropped. Otherwise the users stay as they
// are. The same holds for items.
inline RatingsSplit as_written(RatingsSplit split) {
  // Returns the new number of users or items. plain_id() parses a plain integer, and returns
  // Dictionary::kNone for any other name.
  const auto translate = [](Dictionary& names, BigArray<uint32_t>& train,
                            BigArray<uint32_t>& test) {
    uint32_t rows = 0;
    for (uint32_t i = 0; i < names.size(); ++i) {
      if (plain_id(names.name(i)) == Dictionary::kNone) return names.size();
      rows = std::max(rows, plain_id(names.name(i)) + 1);
    }
    for (auto* column : {&train, &test}) {
      for (uint32_t& row : *column) row = plain_id(names.name(row));
    }
    names.clear();
    return rows;
  };
  Ratings &train = split.train, &test = split.test;
  train.users = test.users = translate(split.user_names, train.user, test.user);
  train.items = test.items = translate(split.item_names, train.item, test.item);
  return split;
}

}  // namespace hemiola::test
