// Fetches the rows for a batch of a block's ratings, when the table is not entirely on this node.
// Ratings have indices within their groups, so duplicates are found without a hash table.
#pragma once

#include <span>
#include <vector>

#include "hemiola/core/parameters.h"
#include "models/mf/kernels.h"

namespace hemiola {

// A group of `rows` users or items. The one with index i has the key first + i * stride.
struct MfGroup {
  uint32_t first = 0;
  uint32_t stride = 1;
  uint32_t rows = 0;

  Key key(uint32_t number) const { return Key{first + number * stride}; }
};

// Uses 12 bytes for each row of the two groups.
class MfFetch {
 public:
  MfFetch(TableId table, const MfGroup& users, const MfGroup& items);

  // Collects the keys of the rows that a batch uses, without duplicates.
  void find(std::span<const MfRating> batch);
  std::span<const Key> keys() const { return keys_; }

  // Fetches the rows of keys(). The pointers stay valid until the next params.step() or
  // params.release_rows(), even if find() is called again meanwhile.
  void fetch(Parameters& params);
  // The addresses of the fetched rows, by index within the group.
  RowPlaces users() const { return {user_at_.data()}; }
  RowPlaces items() const { return {item_at_.data()}; }

 private:
  TableId table_;
  MfGroup users_;
  MfGroup items_;
  uint32_t batches_ = 0;    // calls of find() so far
  size_t users_found_ = 0;  // users in keys_; the rest are items
  // By index within the group: the last batch that used the row, counted from 1.
  std::vector<uint32_t> user_last_batch_, item_last_batch_;
  std::vector<float*> user_at_, item_at_;  // by index within the group: the row's address
  std::vector<Key> keys_;
  std::vector<float*> rows_;  // the address of the row for each of keys_
};

}  // namespace hemiola
