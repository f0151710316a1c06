// Matrix factorisation trains on blocks, each of which has the ratings of one group of users for
// one group of items. This fetches the parameter rows of a block batch by batch, for tables that
// are not entirely on this node. Ids within a block are small indices into its group of users and
// its group of items (cut.h), so duplicates are found with an array and need no hashing.
#pragma once

#include <span>
#include <vector>

#include "hemiola/core/parameters.h"
#include "models/mf/kernels.h"

namespace hemiola {

// The keys of a group's rows: row i has first + i * apart.
struct MfGroup {
  uint32_t first = 0;
  uint32_t apart = 1;
  uint32_t rows = 0;

  Key key(uint32_t number) const { return Key{first + number * apart}; }
};

// Uses 12 bytes for each row of the two groups.
class MfFetch {
 public:
  MfFetch(TableId table, const MfGroup& users, const MfGroup& items);

  // Collects the keys of the rows that a batch uses, without duplicates.
  void find(std::span<const MfRating> batch);
  // The keys from find().
  std::span<const Key> keys() const { return keys_; }

  // Fetches the rows from find(). The pointers stay valid until the worker's next training step,
  // even if find() is called again meanwhile.
  void fetch(Parameters& params);
  // The addresses of the fetched rows, by index within the group.
  RowPlaces users() const { return {user_at_.data()}; }
  RowPlaces items() const { return {item_at_.data()}; }

 private:
  TableId table_;
  MfGroup users_;
  MfGroup items_;
  uint32_t batches_ = 0;                     // calls of find() so far
  size_t users_found_ = 0;                   // users in keys_; the rest are items
  std::vector<uint32_t> user_in_, item_in_;  // by row: the last batch that used it, counted from 1
  std::vector<float*> user_at_, item_at_;
  std::vector<Key> keys_;
  std::vector<float*> rows_;
};

}  // namespace hemiola
