// Estimates how likely a user is to rate or click each item. Recommendations combine this with the
// predicted rating, which alone would favour obscure items.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "models/known_items.h"

namespace hemiola {

// User-based nearest neighbours: other users vote for their items, weighted by the cube of the
// cosine similarity of the two users' item sets. An item's probability is its share of the voters'
// weight plus a small term for popularity, so the probabilities do not add up to 1. With large data
// only a sample of the users votes, which keeps a query at about a millisecond.
class ItemChoice {
 public:
  ItemChoice(const KnownItems& known, uint32_t items);

  // By item, for a `user` who has chosen `taken`. Without any such items it follows popularity.
  std::vector<float> log_probabilities(uint32_t user, std::span<const uint32_t> taken) const;

 private:
  struct SampledUser {
    uint32_t user;
    uint32_t begin, end;  // the range of items_ that holds this user's items
  };
  std::vector<SampledUser> users_;
  std::vector<uint32_t> items_;
  std::vector<float> popularity_;  // by item: the term that is added for its popularity
};

}  // namespace hemiola
