// Undoes the renumbering of users and items, so that tests can compare ratings with their file.
#pragma once

#include <algorithm>
#include <string>

#include "data/ratings/ids.h"
#include "data/ratings/ratings.h"

namespace hemiola::test {

// If all user ids are plain integers, they replace the users' indices and the names are dropped.
// The same holds for items.
inline RatingsSplit as_written(RatingsSplit split) {
  // Returns the new number of users or items.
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
